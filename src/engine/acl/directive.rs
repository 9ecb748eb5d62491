//! Writes a user as the arguments of a `user` directive, for a host that stores settings.
//!
//! The output of ACL LIST cannot always be read back, because patterns may contain quotes and parentheses, and the first
//! argument in `+select|…` may contain spaces. Here such words are quoted.

use super::rules::User;
use crate::engine::admin::config::SettingChange;
use crate::engine::admin::monitor::push_quoted;

/// Describes a user's new state, or its deletion.
pub(super) fn change(name: &[u8], user: Option<&User>) -> SettingChange {
    SettingChange::user(join(&[name.to_vec()]), user.map_or(String::new(), rules))
}

fn rules(user: &User) -> String {
    let mut words: Vec<Vec<u8>> = user.flags().into_iter().map(Vec::from).collect();
    words.extend(user.hashes().iter().map(|hash| [b"#", &hash[..]].concat()));
    words.extend(user.selectors[0].to_rules());
    words.extend(user.selectors[1..].iter().map(|selector| format!("({})", join(&selector.to_rules())).into_bytes()));
    join(&words)
}

/// The inverse of `split_inline`. The result is ASCII.
fn join(words: &[Vec<u8>]) -> String {
    let mut line = String::new();
    for word in words {
        if !line.is_empty() {
            line.push(' ');
        }
        if !word.is_empty() && word.iter().all(|byte| byte.is_ascii_graphic() && !b"\"'".contains(byte)) {
            line.push_str(&String::from_utf8_lossy(word));
        } else {
            push_quoted(&mut line, word);
        }
    }
    line
}
