// The bundle for lessons with several servers. It is loaded when first needed.
export { Group } from "./learn/group.js";
export { nodes } from "./views/nodes.js";
export { withDesign } from "./design/design.js";
export { designView } from "./design/view.js";
