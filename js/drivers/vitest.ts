// Vitest applies `vi.mock("ioredis")` to the project's files, but not to packages in node_modules, such as BullMQ. While the
// mock is registered, the drivers therefore redirect the clients that those packages create. A client that the test creates
// from `vi.importActual()` stays real.
import { type Library, redirectCopies } from "./copies.js";

/** The part of Vitest's mock registry that is read. Vitest has no public API for it. */
interface Mocker {
  getMockerRegistry?(): { keys(): Iterable<string>; get(key: string): { type: string; raw: string } | undefined };
}

const mocker = () => (globalThis as { __vitest_mocker__?: Mocker }).__vitest_mocker__;

/** Whether the current test file has replaced the library with a factory. */
function isMocked(library: Library): boolean {
  const registry = mocker()?.getMockerRegistry?.();
  const mocks = [...(registry?.keys() ?? [])].map((key) => registry!.get(key));
  return mocks.some((mock) => mock?.type === "manual" && mock.raw === library);
}

/** Matches stack frames in the drivers and in the client libraries, with or without source maps. */
const CLIENT_FRAME = /\/dist\/(?:cjs\/)?drivers\/|\/node_modules\/(?:ioredis|redis|@redis)\//;

/** Whether a package in node_modules is creating a client from options, rather than copying one that it was given. */
function isCreatedByPackage(): boolean {
  const frames = (new Error().stack ?? "").replaceAll("\\", "/").split("\n").slice(1);
  const caller = frames.findIndex((frame) => frame.includes("/") && !CLIENT_FRAME.test(frame));
  const isCopy = frames.slice(0, caller).some((frame) => /\.(?:duplicate|createPool)\b/.test(frame));
  return !isCopy && /\/node_modules\//.test(frames[caller] ?? "");
}

export function extendVitestMock(library: Library): void {
  if (mocker()) redirectCopies(library, () => isMocked(library) && isCreatedByPackage());
}
