// @ts-check
// The workload of the pipelining lesson: two clients send the same ten commands, one by one and as a pipeline.
import { createScene } from "../flow/scene.js";

const COMMANDS = Array.from({ length: 10 }, (_, index) => `GET item:${index + 1}`);

export class RoundTrips {
  controls = ["race"];
  /** @type {Map<string, number>} */
  #durations = new Map();
  #machine;

  /** @param {import("./machine.js").LessonMachine} machine */
  constructor(machine) {
    this.#machine = machine;
  }

  beginMeasurement() {
    this.#durations.clear();
  }

  /** @param {string} name `race.sequential` or `race.pipeline`, in milliseconds. */
  metric(name) {
    return this.#durations.get(name);
  }

  perform() {
    const { trace } = this.#machine;
    const scene = createScene([{ id: "Redis", column: 1 }], "Ten round trips and one pipeline");
    for (const [id, batches] of Object.entries({ Sequential: COMMANDS.map((line) => [line]), Pipeline: [COMMANDS] })) {
      trace.reset();
      for (const lines of batches) this.#machine.pipeline(id, lines);
      const { messages } = trace.scene;
      const replies = messages.filter(({ to }) => to === id);
      const ms = replies.at(-1)?.end ?? 0;
      scene.nodes.push({ id, column: 0 });
      scene.messages.push(...messages);
      scene.notes.push(
        ...replies.map(({ end }, index) => ({ at: end, node: id, status: `${index + 1} of ${COMMANDS.length}` })),
        { at: ms, node: id, status: `done in ${ms} ms`, text: `${id} has all its replies` },
      );
      this.#durations.set(`race.${id.toLowerCase()}`, ms);
    }
    trace.show(scene);
  }
}
