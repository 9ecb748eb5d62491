// The bundle for lessons with several servers. It is loaded when first needed.
import { nodes as diagram } from "./views/nodes.js";
import { workloadView } from "./views/workloads.js";

export { Group } from "./learn/group.js";
export { withDesign } from "./design/design.js";
export { designView } from "./design/view.js";

/** The Servers tab. If the lesson has a workload, it shows the servers under that load. */
export const nodes = (group) => (group.app ? workloadView(group, group.app) : diagram(group));
