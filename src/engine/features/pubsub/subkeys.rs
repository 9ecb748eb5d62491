//! Notifications that name the changed fields of a hash. A list of fields is `<length>:<field>`, joined by commas.
//!
//! ```text
//!     channel                                   message
//! S   __subkeyspace@<db>__:<key>                <event>|<fields>
//! T   __subkeyevent@<db>__:<event>              <length>:<key>|<fields>
//! I   __subkeyspaceitem@<db>__:<key>\n<field>   <event>
//! V   __subkeyspaceevent@<db>__:<event>|<key>   <fields>
//! ```

use crate::keyspace::{Class, Event};

fn with_length(bytes: &[u8]) -> Vec<u8> {
    [format!("{}:", bytes.len()).as_bytes(), bytes].concat()
}

/// Calls `publish` with the channel and the text of each message that `flags` enable for an event.
pub(super) fn for_each_message(event: &Event, flags: u32, publish: &mut dyn FnMut(&[u8], &[u8])) {
    if event.fields.is_empty() {
        return;
    }
    let (key, name) = (&*event.key, event.name.as_bytes());
    let channel =
        |kind: &str, rest: &[&[u8]]| [format!("__{kind}@{}__:", event.db).into_bytes(), rest.concat()].concat();
    let mut fields = Vec::new();
    for field in &event.fields {
        fields.push(b',');
        fields.extend(with_length(field));
    }
    let fields = &fields[1..];

    if flags & Class::SUBKEYSPACE != 0 {
        publish(&channel("subkeyspace", &[key]), &[name, b"|", fields].concat());
    }
    if flags & Class::SUBKEYEVENT != 0 {
        publish(&channel("subkeyevent", &[name]), &[&with_length(key)[..], b"|", fields].concat());
    }
    // A newline in the key would make the channel ambiguous.
    if flags & Class::SUBKEYSPACE_ITEM != 0 && !key.contains(&b'\n') {
        for field in &event.fields {
            publish(&channel("subkeyspaceitem", &[key, b"\n", field]), name);
        }
    }
    if flags & Class::SUBKEYSPACE_EVENT != 0 {
        publish(&channel("subkeyspaceevent", &[name, b"|", key]), fields);
    }
}
