// The checks of 653a8b7, with a timeout long enough to start threads and servers on a busy machine.
import { Checks as Base } from "../../653a8b7/programs/checks.js";

export { LIBRARY, until } from "../scenarios/shared.mjs";

const HANG_TIMEOUT_MS = 90_000;

export const never = (): Promise<never> => new Promise(() => {});

export class Checks extends Base {
  override async part(name: string, work: () => unknown): Promise<void> {
    let timer!: ReturnType<typeof setTimeout>;
    const hung = new Promise(
      (_, reject) => (timer = setTimeout(() => reject(new Error("Timed out")), HANG_TIMEOUT_MS)),
    );
    try {
      await Promise.race([work(), hung]);
    } catch (error) {
      this.told.push(`${name}: ${(error as Error).stack ?? error}`);
    } finally {
      clearTimeout(timer);
    }
  }
}
