// Names the data of a file that an import has left out, although the caller did not choose that.
import type { ImportOptions, ImportReport } from "./index.js";
import { ImportError } from "./log.js";

type Choices = { [Name in "skipUnsupported" | "match"]?: ImportOptions[Name] | undefined };

/** Whether modules' data, such as search indexes, was left out unasked. `match` selects only keys. */
export const losesModuleData = ({ modules }: ImportReport, { skipUnsupported, match }: Choices): boolean =>
  modules.length > 0 && !skipUnsupported && match === undefined;

/** Throws if the import lacks part of its file. */
export function checkComplete(report: ImportReport, choices: Choices): void {
  const { cut, modules } = report;
  if (cut)
    throw new ImportError(
      `the file ends with an incomplete command or transaction of ${cut.bytes} bytes. To import the rest, truncate it to ${cut.at} bytes`,
    );
  if (losesModuleData(report, choices))
    throw new ImportError(`unsupported data of the modules ${modules.join(", ")}. Use skipUnsupported to skip it`);
}
