// The checks of 05911d7, and one for warnings.
export { Checks, never, until } from "../../05911d7/programs/checks.js";

/** Calls `work`, and returns the number of warnings that it printed. */
export async function countWarnings(work: () => unknown): Promise<number> {
  const { warn } = console;
  let count = 0;
  console.warn = () => void count++;
  try {
    await work();
  } finally {
    console.warn = warn;
  }
  return count;
}
