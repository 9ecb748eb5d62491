//! Lets compaction move compiled functions. Otherwise every script would leave a few small blocks that fragment the
//! heap.

use super::function::Proto;
use crate::memory::{Forwarding, Mover};
use std::rc::Rc;

/// One pass over all owners of prototypes. The machine must not be executing an instruction.
#[derive(Default)]
pub(super) struct Relocation {
    protos: Forwarding<Proto>,
    texts: Forwarding<[u8]>,
}

impl Relocation {
    /// Visits one owner. `pass` differs from that of the previous pass, and is not 0.
    pub(super) fn proto(&mut self, shared: &mut Rc<Proto>, pass: u32, mover: &mut Mover) {
        // The prototype of unused closures has an owner outside the heap.
        if shared.code.capacity() == 0 && shared.relocated.get() == 0 {
            return;
        }
        if shared.relocated.replace(pass) == pass {
            self.protos.follow(shared);
            return;
        }
        // SAFETY: only a running instruction borrows from a prototype, and no prototype contains itself.
        let proto = unsafe { &mut *Rc::as_ptr(shared).cast_mut() };
        mover.vector(&mut proto.code);
        mover.vector(&mut proto.lines);
        mover.vector(&mut proto.constants);
        mover.vector(&mut proto.protos);
        mover.vector(&mut proto.locals);
        mover.vector(&mut proto.upvalues);
        self.texts.bytes(&mut proto.chunk, mover);
        self.texts.bytes(&mut proto.source, mover);
        proto.protos.iter_mut().for_each(|inner| self.proto(inner, pass, mover));
        self.protos.relocate(shared, mover, |old| {
            let empty = Proto { relocated: pass.into(), ..Proto::default() };
            // SAFETY: as above. The other owners do not read the old allocation before this pass has forwarded them
            // too.
            Rc::new(unsafe { Rc::as_ptr(old).cast_mut().replace(empty) })
        });
    }
}
