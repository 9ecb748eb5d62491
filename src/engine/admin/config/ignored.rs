//! Reports parameters that are set but have no effect. Default values are not reported, because a stock `redis.conf`
//! spells out dozens of them. Nor is a value that asks for what Cachelet does anyway.

use super::table::{at, find, is_kept};
use super::{Config, setting};

/// Shows a warning to the developer of an application. It must not call the engine.
pub type Warn = Box<dyn Fn(&str)>;

impl Config {
    /// Declares that the engine runs inside an application, which has no log. `warn` receives the reports instead, and
    /// they include the parameters that only a server acts on.
    pub fn set_warn(&mut self, warn: Warn) {
        self.warn = Some(warn);
    }

    /// Whether a parameter has no effect, and a value that should be reported.
    pub fn is_parameter_idle(&self, name: &str) -> bool {
        find(name.as_bytes()).is_some_and(|(index, _)| is_kept(index) && !self.is_unremarkable(index))
    }

    fn is_unremarkable(&self, index: usize) -> bool {
        let setting = setting(at(index), &self.value(index));
        setting.is_default || at(index).always.is_some_and(|always| always.as_bytes() == setting.value)
    }

    /// Reports a parameter that was just set, unless it has an effect. The value is left out, because it may be a secret.
    pub(super) fn report_if_ignored(&self, index: usize) {
        let scope = match at(index).is_server_only && self.warn.is_some() {
            true => " outside cachelet serve",
            false if is_kept(index) => "",
            false => return,
        };
        if self.is_unremarkable(index) {
            return;
        }
        let text = ["the parameter ", at(index).name, " has no effect", scope].concat();
        match &self.warn {
            Some(warn) => warn(&text),
            None => self.log(3, text.as_bytes()),
        }
    }
}
