// The entry points of `cachelet import` and `cachelet export`.
import { StorageError } from "../../errors/index.js";
import { TransferError } from "../../redis-files/items.js";
import { ImportError } from "../../redis-files/index.js";
import { UsageError } from "../options.js";
import { HELP, parseArguments } from "./arguments.js";
import { runExport } from "./export.js";
import { runImport } from "./import.js";
import { warn } from "./report.js";
import { registerSecrets } from "./secrets.js";

/** Errors whose message is enough. Others are bugs, unless they have a system or reply code. */
const EXPECTED = [UsageError, ImportError, TransferError, StorageError];

const DATABASE_RULES = {
  import: "each key keeps the database number that it has in the file or source",
  export: "all databases are exported. To export only one, run cachelet export SOURCE_URL FILE",
};

/** Resolves with the exit code. */
async function run(command: "import" | "export", args: readonly string[]): Promise<number> {
  registerSecrets(args);
  try {
    const options = parseArguments(command, args);
    if (options === "help") {
      process.stdout.write(HELP);
      return 0;
    }
    if (options.db !== 0)
      throw new UsageError(`remove the database number ${options.db} from the -u URL: ${DATABASE_RULES[command]}`);
    return await (command === "import" ? runImport : runExport)(options);
  } catch (error) {
    const { code, message, stack } = error as Error & { code?: string };
    warn(code !== undefined || EXPECTED.some((kind) => error instanceof kind) ? message : stack!);
    return 1;
  }
}

export const importCommand = (args: readonly string[]): Promise<number> => run("import", args);
export const exportCommand = (args: readonly string[]): Promise<number> => run("export", args);
