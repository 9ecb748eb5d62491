// The parts of devalue that the serializer uses. The build bundles the library into this module, because it is an ES
// module, which the CommonJS copy of this package could not load under Jest.
import * as devalue from "devalue";

type Converters = Record<string, (value: never) => unknown>;

export const stringify = devalue.stringify as (value: unknown, reducers: Converters) => string;
export const parse = devalue.parse as (text: string, revivers: Converters) => unknown;
