/**
 * The volatile built-in functions that may run again in a restart, a retry or a replay (TXN-25). Each has no effect, or
 * only effects that are undone. A call of any other volatile function, such as `setval` or `pg_advisory_unlock`,
 * prevents these reruns. A function that is not volatile must have no lasting effect.
 */
const REPLAYABLE: ReadonlySet<string> = new Set(
  [
    // The replay reuses the values that these functions drew.
    'nextval random clock_timestamp timeofday gen_random_uuid gen_random_bytes gen_salt',
    'uuid_generate_v1 uuid_generate_v1mc uuid_generate_v4 pgp_sym_encrypt pgp_sym_encrypt_bytea',
    'uuidv4 uuidv7 random_normal array_shuffle array_sample',
    // These only read.
    'currval lastval pg_sequence_last_value current_query pg_blocking_pids pg_notification_queue_usage',
    'txid_current_if_assigned pg_current_xact_id_if_assigned pg_jit_available pg_current_logfile ts_rewrite',
    'pg_current_wal_lsn pg_current_wal_flush_lsn pg_current_wal_insert_lsn',
    'pg_last_wal_receive_lsn pg_last_wal_replay_lsn pg_xact_status txid_status',
    // These report their own effect, which only a restart undoes.
    'pg_advisory_lock pg_advisory_lock_shared pg_try_advisory_lock pg_try_advisory_lock_shared',
    // A transactional message is undone. Any other reports its own effect.
    'pg_logical_emit_message',
    // These are undone.
    'setseed set_config set_limit pg_notify pg_advisory_xact_lock pg_advisory_xact_lock_shared',
    'pg_try_advisory_xact_lock pg_try_advisory_xact_lock_shared',
    'lo_creat lo_create lo_from_bytea lo_unlink lo_get lo_put lo_open lo_close loread lowrite',
    'lo_lseek lo_lseek64 lo_tell lo_tell64 lo_truncate lo_truncate64',
    // The replay does not sleep.
    'pg_sleep pg_sleep_for pg_sleep_until',
  ].flatMap((names) => names.split(' ')),
);

export function isReplayableFunction(name: string): boolean {
  return REPLAYABLE.has(name);
}
