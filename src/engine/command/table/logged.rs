//! Declares the effect that only the log has. `collections::effect` describes its records.

use crate::collections;
use crate::commands::{Context, DataHandler, Handled, Outcome};
use crate::resp::Args;

crate::commands! {
    /// The effect. It is not in the command table, so no client can send it.
    pub static LOGGED: DataHandler, group "generic";

    /// Repeats a change to a collection in parts.
    "parts" {
        since "7.4.0", cost "O(N) for N bytes of the record", flags [WRITE],
        args "key@RW.update record",
        reply "ok",
        run replay,
    }
}

fn replay(ctx: &mut Context, args: Args) -> Handled {
    collections::replay(&mut ctx.keys, ctx.room, args.at(1), args.at(2))?;
    ctx.reply.ok();
    Ok(Outcome::Done)
}
