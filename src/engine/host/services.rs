//! The services that an engine needs from its host during a command: small files, the log and process information.
//!
//! Sockets, timers and the data store's writes are not here. The host polls the engine for those.

/// The reason why a [`Host`] call did not succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostError {
    /// The host does not offer the service, or has no such file configured.
    Unsupported,
    /// The host tried and failed, for this reason.
    Failed(String),
}

/// The result of a call that a [`Host`] may not support.
pub type HostResult<T = ()> = Result<T, HostError>;

/// The current value of a parameter.
pub struct Setting {
    /// The parameter's name, or `user` for an ACL user.
    pub name: &'static str,
    /// The value, as CONFIG GET shows it.
    pub value: Vec<u8>,
    /// Whether a configuration file can omit it.
    pub is_default: bool,
}

/// A Sentinel notification or reconfiguration script that has not finished.
pub struct PendingScript {
    /// The path of the script, followed by its arguments.
    pub argv: Vec<String>,
    /// False while it waits to start or to be retried.
    pub is_running: bool,
    /// The process ID, or 0.
    pub pid: i64,
    /// Milliseconds since it started if it is running, and until it starts otherwise.
    pub millis: i64,
    /// How often it has been retried.
    pub retries: i64,
}

/// Every method is synchronous and must not call the engine. By default, a host supports nothing.
pub trait Host {
    /// Writes a line to the log. Levels range from 0 (debug) to 3 (warning).
    fn log(&self, _level: u8, _text: &[u8]) {}

    /// Reads the ACL file.
    fn load_acl(&self) -> HostResult<Vec<u8>> {
        Err(HostError::Unsupported)
    }

    /// Replaces the ACL file.
    fn save_acl(&self, _text: &[u8]) -> HostResult {
        Err(HostError::Unsupported)
    }

    /// Merges the settings into the configuration file.
    fn rewrite_config(&self, _settings: &[Setting]) -> HostResult {
        Err(HostError::Unsupported)
    }

    /// Applies the `tls-*` settings to future connections.
    fn reload_tls(&self, _settings: &[Setting]) -> HostResult {
        Err(HostError::Unsupported)
    }

    /// Reads `nodes.conf`, which is empty for a new node.
    fn load_cluster(&self) -> HostResult<Vec<u8>> {
        Err(HostError::Unsupported)
    }

    /// Replaces `nodes.conf`.
    fn save_cluster(&self, _text: &str) -> HostResult {
        Err(HostError::Unsupported)
    }

    /// Queues a published message for the node that owns its channel, in a cluster whose slots the host assigns.
    fn forward_message(&self, _channel: &[u8], _message: &[u8]) -> HostResult {
        Err(HostError::Unsupported)
    }

    /// Replaces the `sentinel` directives of the configuration file. Each is given as its arguments.
    fn save_sentinel(&self, _directives: &[Vec<String>]) -> HostResult {
        Err(HostError::Unsupported)
    }

    /// Schedules a Sentinel script, with its time limit and the delay before its first retry.
    fn run_script(&self, _argv: &[String], _timeout_ms: i64, _retry_ms: i64) {}

    /// Lists the Sentinel scripts that are running or scheduled.
    fn pending_scripts(&self) -> Vec<PendingScript> {
        Vec::new()
    }

    /// Exits the process immediately, for SENTINEL SIMULATE-FAILURE.
    fn crash(&self) {}

    /// Returns the `name:value` lines that the host adds to a section of INFO.
    fn info(&self, _section: &str) -> String {
        String::new()
    }

    /// Blocks the thread, for DEBUG SLEEP.
    fn sleep(&self, _seconds: f64) -> HostResult {
        Err(HostError::Unsupported)
    }

    /// Prepares the data store for writing. A server that was started without persistence locks its directory only now.
    fn claim_store(&self) -> HostResult {
        Err(HostError::Unsupported)
    }

    /// Reports that the server has become a replica or a master, which the log shows in every line.
    fn role_changed(&self, _is_replica: bool) {}

    /// Lists the objects in the data store, if it can be read synchronously.
    fn list_objects(&self) -> Option<Vec<String>> {
        None
    }

    /// Reads an object from the data store.
    fn read_object(&self, _name: &str) -> Option<Vec<u8>> {
        None
    }
}

/// The host of a new engine.
pub(in crate::engine) struct NoHost;

impl Host for NoHost {}
