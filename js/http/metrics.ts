// Converts INFO to Prometheus' text format. The metrics have the names that redis_exporter uses, so that its dashboards
// work with this server too. INFO fields that are not listed here are not exported.
import type { Reply } from "../resp/codec.js";

/** The INFO fields that are gauges, as `field`, or as `field:metric` if the metric has another name. */
const GAUGES = `
uptime_in_seconds process_id io_threads_active configured_hz hz
connected_clients blocked_clients maxclients:max_clients tracking_clients clients_in_timeout_table pubsub_clients watching_clients total_watched_keys
total_blocking_keys total_blocking_keys_on_nokey client_recent_max_output_buffer:client_recent_max_output_buffer_bytes
client_recent_max_input_buffer:client_recent_max_input_buffer_bytes
allocator_active:allocator_active_bytes allocator_allocated:allocator_allocated_bytes allocator_resident:allocator_resident_bytes allocator_frag_ratio
allocator_frag_bytes allocator_muzzy:allocator_muzzy_bytes allocator_rss_ratio allocator_rss_bytes
used_memory:memory_used_bytes used_memory_rss:memory_used_rss_bytes used_memory_peak:memory_used_peak_bytes used_memory_lua:memory_used_lua_bytes
used_memory_vm_eval:memory_used_vm_eval_bytes used_memory_scripts_eval:memory_used_scripts_eval_bytes used_memory_overhead:memory_used_overhead_bytes
used_memory_startup:memory_used_startup_bytes used_memory_dataset:memory_used_dataset_bytes number_of_cached_scripts number_of_functions
number_of_libraries used_memory_vm_functions:memory_used_vm_functions_bytes used_memory_scripts:memory_used_scripts_bytes
used_memory_functions:memory_used_functions_bytes used_memory_vm_total:memory_used_vm_total maxmemory:memory_max_bytes mem_fragmentation_ratio
mem_fragmentation_bytes mem_clients_slaves mem_clients_normal mem_cluster_links:mem_cluster_links_bytes mem_aof_buffer:mem_aof_buffer_bytes
mem_replication_backlog:mem_replication_backlog_bytes expired_stale_perc:expired_stale_percentage
mem_not_counted_for_evict:mem_not_counted_for_eviction_bytes mem_total_replication_buffers:mem_total_replication_buffers_bytes
mem_overhead_db_hashtable_rehashing:mem_overhead_db_hashtable_rehashing_bytes lazyfree_pending_objects lazyfreed_objects active_defrag_running
migrate_cached_sockets:migrate_cached_sockets_total active_defrag_hits:defrag_hits active_defrag_misses:defrag_misses
active_defrag_key_hits:defrag_key_hits active_defrag_key_misses:defrag_key_misses
loading:loading_dump_file async_loading rdb_changes_since_last_save rdb_bgsave_in_progress rdb_last_save_time:rdb_last_save_timestamp_seconds
rdb_last_bgsave_status rdb_last_bgsave_time_sec:rdb_last_bgsave_duration_sec rdb_current_bgsave_time_sec:rdb_current_bgsave_duration_sec
rdb_saves:rdb_saves_total rdb_last_cow_size:rdb_last_cow_size_bytes rdb_last_load_keys_expired:rdb_last_load_expired_keys
rdb_last_load_keys_loaded:rdb_last_load_loaded_keys aof_enabled aof_rewrite_in_progress aof_rewrite_scheduled
aof_last_rewrite_time_sec:aof_last_rewrite_duration_sec aof_current_rewrite_time_sec:aof_current_rewrite_duration_sec
aof_last_cow_size:aof_last_cow_size_bytes aof_current_size:aof_current_size_bytes aof_base_size:aof_base_size_bytes aof_pending_rewrite
aof_buffer_length aof_pending_bio_fsync aof_delayed_fsync aof_last_bgrewrite_status aof_last_write_status module_fork_in_progress
module_fork_last_cow_size maxstorage:storage_max_bytes stored_values_bytes stored_values_orphaned_bytes stored_values_cached_bytes
stored_keys stored_keys_bytes stored_keys_page_bytes stored_keys_cached
backup_in_progress backup_last_success_time:backup_last_success_timestamp_seconds backup_last_status
current_eviction_exceeded_time:current_eviction_exceeded_time_ms pubsub_channels pubsub_patterns pubsubshard_channels tracking_total_keys
tracking_total_items tracking_total_prefixes instantaneous_eventloop_cycles_per_sec instantaneous_eventloop_duration_usec
connected_slaves repl_backlog_size:replication_backlog_bytes repl_backlog_active:repl_backlog_is_active repl_backlog_first_byte_offset
repl_backlog_histlen:repl_backlog_history_bytes master_repl_offset second_repl_offset slave_expires_tracked_keys slave_priority
sync_full:replica_resyncs_full sync_partial_ok:replica_partial_resync_accepted sync_partial_err:replica_partial_resync_denied`;

/** The INFO fields that are counters, in the same notation. */
const COUNTERS = `
total_connections_received:connections_received_total total_commands_processed:commands_processed_total rejected_connections:rejected_connections_total
total_net_input_bytes:net_input_bytes_total total_net_output_bytes:net_output_bytes_total total_net_repl_input_bytes:net_repl_input_bytes_total
total_net_repl_output_bytes:net_repl_output_bytes_total expired_subkeys:expired_subkeys_total expired_keys:expired_keys_total
expired_time_cap_reached_count:expired_time_cap_reached_total expire_cycle_cpu_milliseconds:expire_cycle_cpu_time_ms_total
evicted_keys:evicted_keys_total evicted_clients:evicted_clients_total evicted_scripts:evicted_scripts_total
total_eviction_exceeded_time:eviction_exceeded_time_ms_total keyspace_hits:keyspace_hits_total keyspace_misses:keyspace_misses_total
eventloop_cycles:eventloop_cycles_total eventloop_duration_sum:eventloop_duration_sum_usec_total
eventloop_duration_cmd_sum:eventloop_duration_cmd_sum_usec_total used_cpu_sys:cpu_sys_seconds_total used_cpu_user:cpu_user_seconds_total
used_cpu_sys_children:cpu_sys_children_seconds_total used_cpu_user_children:cpu_user_children_seconds_total
used_cpu_sys_main_thread:cpu_sys_main_thread_seconds_total used_cpu_user_main_thread:cpu_user_main_thread_seconds_total
unexpected_error_replies total_error_replies dump_payload_sanitizations total_reads_processed total_writes_processed io_threaded_reads_processed
io_threaded_writes_processed client_query_buffer_limit_disconnections:client_query_buffer_limit_disconnections_total
client_output_buffer_limit_disconnections:client_output_buffer_limit_disconnections_total reply_buffer_shrinks:reply_buffer_shrinks_total
reply_buffer_expands:reply_buffer_expands_total acl_access_denied_auth:acl_access_denied_auth_total acl_access_denied_cmd:acl_access_denied_cmd_total
acl_access_denied_key:acl_access_denied_key_total acl_access_denied_channel:acl_access_denied_channel_total
stored_values_memory_hits:stored_values_memory_hits_total stored_values_storage_hits:stored_values_storage_hits_total
stored_keys_storage_hits:stored_keys_storage_hits_total`;

/** A Durable Object with a history reports some counters again under this prefix, with totals that survive hibernation. */
const STORED_PREFIX = "history_";

/** The INFO fields that become labels of `instance_info`. */
const LABELS = [
  "role",
  "redis_version",
  "redis_build_id",
  "redis_mode",
  "os",
  "maxmemory_policy",
  "tcp_port",
  "run_id",
  "process_id",
  "master_replid",
];

type Kind = "gauge" | "counter" | "summary";

let names: Map<string, readonly [name: string, kind: Kind]> | undefined;

function namesOf(table: string, kind: Kind): [string, [string, Kind]][] {
  return table
    .trim()
    .split(/\s+/)
    .map((entry) => {
      const [field, name = field] = entry.split(":") as [string, string?];
      return [field, [name, kind]];
    });
}

function fieldsOf(info: string): Record<string, string> {
  const fields: Record<string, string> = {};
  for (const line of info.split(/\r?\n/)) {
    const colon = line.indexOf(":");
    if (colon >= 0) fields[line.slice(0, colon)] = line.slice(colon + 1);
  }
  return fields;
}

/** Parses `a=1,b=2` into an object. */
const partsOf = (text: string) =>
  Object.fromEntries(text.split(",").map((part) => part.split("=") as [string, string]));

/** Collects samples by metric name, because Prometheus requires the samples of one metric to be adjacent. */
class Page {
  readonly #lines = new Map<string, string>();

  add(
    name: string,
    kind: Kind,
    value: number | string | undefined,
    labels: Readonly<Record<string, string>> = {},
    suffix = "",
  ): void {
    const number = value === "ok" ? 1 : value === "err" ? 0 : Number(value);
    if (Number.isNaN(number)) return;
    const text = Object.entries(labels)
      .map(([label, of]) => `${label}="${of.replace(/[\\"]/g, "\\$&").replaceAll("\n", "\\n")}"`)
      .join(",");
    const before = this.#lines.get(name) ?? `# TYPE redis_${name} ${kind}\n`;
    this.#lines.set(name, `${before}redis_${name}${suffix}${text && `{${text}}`} ${number}\n`);
  }

  get text(): string {
    return [...this.#lines.values()].join("");
  }
}

/** Returns the body of `/metrics`. `call` runs a command and returns its reply with RESP2's shapes. */
export function metrics(call: (...args: string[]) => Reply, now: number): string {
  names ??= new Map([...namesOf(GAUGES, "gauge"), ...namesOf(COUNTERS, "counter")]);
  const page = new Page();
  const fields = fieldsOf(String(call("INFO", "all")));
  const calls: Record<string, Record<string, string>> = {};
  page.add("up", "gauge", 1);
  for (const [field, value] of Object.entries(fields)) {
    const known = names.get(field);
    const [, group, which] = /^(cmdstat|latency_percentiles_usec|errorstat|db(?=\d))_?(.*)$/.exec(field) ?? [];
    if (known) page.add(known[0], known[1], fields[STORED_PREFIX + field] ?? value);
    else if (group) addGroupMetrics(page, group, which!, partsOf(value), calls);
  }
  page.add("start_time_seconds", "gauge", Math.floor(now / 1000) - Number(fields["uptime_in_seconds"]));
  page.add("config_maxclients", "gauge", fields["maxclients"]);
  page.add("config_maxmemory", "gauge", fields["maxmemory"]);
  page.add("instance_info", "gauge", 1, Object.fromEntries(LABELS.map((label) => [label, fields[label] ?? ""])));
  const slow = call("SLOWLOG", "GET", "1");
  const [id, , duration] = (Array.isArray(slow) && Array.isArray(slow[0]) ? slow[0] : [0, 0, 0]) as number[];
  page.add("slowlog_length", "gauge", Number(call("SLOWLOG", "LEN")));
  page.add("slowlog_last_id", "gauge", id);
  page.add("last_slow_execution_duration_seconds", "gauge", duration! / 1e6);
  return page.text;
}

/** Adds the metrics from an INFO line about one command, error or database. */
function addGroupMetrics(
  page: Page,
  group: string,
  which: string,
  parts: Record<string, string>,
  calls: Record<string, Record<string, string>>,
): void {
  if (group === "cmdstat") {
    calls[which] = parts;
    const labels = { cmd: which };
    page.add("commands_total", "counter", parts["calls"], labels);
    page.add("commands_duration_seconds_total", "counter", Number(parts["usec"]) / 1e6, labels);
    page.add("commands_rejected_calls_total", "counter", parts["rejected_calls"], labels);
    page.add("commands_failed_calls_total", "counter", parts["failed_calls"], labels);
  } else if (group === "latency_percentiles_usec") {
    for (const [name, value] of Object.entries(parts))
      page.add(group, "summary", value, { cmd: which, quantile: name.slice(1) });
    page.add(group, "summary", calls[which]?.["usec"], { cmd: which }, "_sum");
    page.add(group, "summary", calls[which]?.["calls"], { cmd: which }, "_count");
  } else if (group === "errorstat") {
    page.add("errors_total", "counter", parts["count"], { err: which });
  } else {
    const labels = { db: `db${which}` };
    page.add("db_keys", "gauge", parts["keys"], labels);
    page.add("db_keys_expiring", "gauge", parts["expires"], labels);
    page.add("db_avg_ttl_seconds", "gauge", Number(parts["avg_ttl"]) / 1000, labels);
    page.add("db_keys_with_expiring_items", "gauge", parts["subexpiry"], labels);
  }
}
