// Names the data of a file that an import has left out, although the caller did not choose that.
import { ImportError } from "./log.js";
import type { Pattern } from "./match.js";

/** The options with which a caller chooses to leave data out. */
interface Choices {
  skipUnsupported?: boolean | undefined;
  match?: Pattern | undefined;
}

/** The fields of an import's report that can show a loss. */
interface Report {
  modules: string[];
  cut?: { at: number; bytes: number };
}

/** Whether modules' data, such as search indexes, was left out unasked. `match` selects only keys. */
export const losesModuleData = ({ modules }: Report, { skipUnsupported, match }: Choices): boolean =>
  modules.length > 0 && !skipUnsupported && match === undefined;

/** Throws if the import lacks part of its file. */
export function checkComplete(report: Report, choices: Choices): void {
  const { cut, modules } = report;
  if (cut)
    throw new ImportError(
      `the file ends with an incomplete command or transaction of ${cut.bytes} bytes. To import the rest, truncate it to ${cut.at} bytes`,
    );
  if (losesModuleData(report, choices))
    throw new ImportError(`unsupported data of the modules ${modules.join(", ")}. Use skipUnsupported to skip it`);
}
