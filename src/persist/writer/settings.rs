//! The configuration of persistence.

/// The `appendfsync` parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Fsync {
    /// Replies wait until the writes that they acknowledge are durable.
    Always,
    /// A crash loses at most one second of writes.
    #[default]
    Everysec,
    /// The store decides when to sync.
    No,
}

/// The values set by CONFIG and by the host.
pub(crate) struct Settings {
    /// A store will be attached, so CONFIG accepts `appendonly yes`.
    pub expects_store: bool,
    /// `appendonly`. Change it with [`super::Persistence::set_log`].
    pub(super) append_only: bool,
    pub fsync: Fsync,
    /// `save`, as pairs of seconds and changes.
    pub save_points: Vec<(i64, i64)>,
    /// `stop-writes-on-bgsave-error`.
    pub stop_writes: bool,
    /// `auto-aof-rewrite-percentage`.
    pub rewrite_percentage: u64,
    /// `auto-aof-rewrite-min-size`.
    pub rewrite_min_size: u64,
    /// The host may be terminated at any moment, so the log batches no writes.
    pub is_eager: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            expects_store: false,
            append_only: false,
            fsync: Fsync::Everysec,
            save_points: Vec::new(),
            stop_writes: true,
            rewrite_percentage: 100,
            rewrite_min_size: 64 << 20,
            is_eager: false,
        }
    }
}

impl Settings {
    /// Whether a failed snapshot blocks writes. As in Redis, it does not without save points.
    #[inline]
    pub(super) fn stops_on_error(&self) -> bool {
        self.stop_writes && !self.save_points.is_empty()
    }
}
