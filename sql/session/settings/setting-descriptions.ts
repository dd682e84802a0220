/**
 * Descriptions of the settings, for `pg_settings` and SHOW ALL. A setting that exists only for compatibility with
 * PostgreSQL has none, unless users would expect it to have an effect.
 */
export const SETTING_DESCRIPTIONS: Readonly<Record<string, string>> = {
  application_name: 'Name of the client application, as shown in pg_stat_activity.',
  backdate_commits:
    'Whether a copy into a new table or a concurrent refresh may be ordered before concurrent writes to its sources, instead of making those writers wait. It affects no other transaction.',
  bytea_output: 'Text format of bytea values: hex or escape.',
  check_function_bodies: 'Whether CREATE FUNCTION and CREATE PROCEDURE validate the body.',
  client_connection_check_interval:
    'How long a statement keeps running after the client has closed the connection. With 0, it runs to completion.',
  client_encoding: 'Character encoding of the text that the client sends and receives.',
  client_min_messages: 'Lowest severity of the messages that are sent to the client.',
  DateStyle: 'Output format of dates, and the order of day, month and year in ambiguous input.',
  default_text_search_config: 'Text search configuration for calls that do not specify one.',
  default_transaction_deferrable: 'Initial value of transaction_deferrable in each transaction.',
  default_transaction_isolation: 'Initial value of transaction_isolation in each transaction.',
  default_transaction_read_only: 'Initial value of transaction_read_only in each transaction.',
  event_triggers: 'Lets event triggers fire. Turn it off to repair a trigger that blocks all DDL.',
  extra_float_digits:
    'Output precision of floating-point values. A positive value selects the shortest exact form. Other values round the output.',
  force_parallel_mode: 'Whether to use parallel scans even for small tables.',
  historical_copies:
    'Whether copies and refreshes read their sources in the past, so that writers do not wait for them. Their results can then lack concurrent writes.',
  idle_blocker_session_timeout:
    'Ends the session if its writing block has been idle for this long while another session waits for its seals. 0 means no limit.',
  idle_blocker_timeout:
    'Fails a statement that waits for the seals of a block which has been idle for this long. 0 means no limit.',
  idle_in_transaction_session_timeout:
    'Terminates a session that is idle in a transaction for this long. 0 disables the timeout.',
  idle_session_timeout:
    'Terminates a session that is idle outside a transaction for this long. 0 disables the timeout.',
  IntervalStyle: 'Output format of intervals.',
  is_superuser: 'Whether the current role is a superuser.',
  enable_indexscan: 'Off makes nearest-neighbor searches exact. It affects no other index.',
  'hnsw.ef_search': 'Effort of a search in an hnsw index. More reads more lists.',
  'hnsw.iterative_scan': 'Has no effect. A search always continues until its LIMIT is filled.',
  'hnsw.max_scan_tuples': 'Candidates after which a search in a vector index scans the table.',
  'hnsw.scan_mem_multiplier': 'Has no effect.',
  'ivfflat.iterative_scan': 'Has no effect. A search always continues until its LIMIT is filled.',
  'ivfflat.max_probes': 'Has no effect.',
  'ivfflat.probes': 'The fewest lists that a search in an ivfflat index reads.',
  lock_timeout: 'Cancels a statement that waits this long for a lock. 0 disables the timeout.',
  max_parallel_workers_per_gather: '0 disables parallel scans. Any other value allows them.',
  password_encryption: 'Has no effect. Plain-text passwords are always hashed with SCRAM-SHA-256.',
  'pg_stat_statements.track':
    'Which statements get statistics: those of clients (top), also those inside routines (all), or none.',
  'pg_trgm.similarity_threshold': 'Minimum similarity for the % operator.',
  'pg_trgm.strict_word_similarity_threshold':
    'Minimum strict word similarity for the <<% and %>> operators.',
  'pg_trgm.word_similarity_threshold': 'Minimum word similarity for the <% and %> operators.',
  'plpgsql.check_asserts': 'Whether PL/pgSQL evaluates ASSERT statements.',
  'plpgsql.extra_errors': 'Additional PL/pgSQL checks that raise an error.',
  'plpgsql.extra_warnings': 'Additional PL/pgSQL checks that raise a warning.',
  'plpgsql.print_strict_params': 'Whether errors of INTO STRICT show the parameters of the query.',
  'plpgsql.variable_conflict':
    'How PL/pgSQL resolves a name that matches both a variable and a column.',
  concurrency_mode:
    'How the transactions of a database wait for each other. Only ALTER DATABASE sets it, and a table can override it.',
  read_reservations:
    'Whether reads may take reservations and wait for them, which avoids conflicts. Writes wait for the reservations of other sessions in any case.',
  reservation_timeout:
    'How long the holder of a reservation or a turn may be idle while other transactions wait for it. 0 disables reservations.',
  role: 'Role whose privileges the session uses, as set by SET ROLE.',
  row_security:
    'Whether queries apply row security policies. If off, a query to which a policy would apply fails.',
  role_oid: 'OID of the current role. Unlike its name, it never comes to mean another role.',
  row_programs:
    'For tests: `off` runs statements on one row through the operators, and `always` sends a write to its leader even after refusals.',
  search_path: 'Schemas in which unqualified names are looked up, in order.',
  server_encoding: 'Character encoding of stored text. It is always UTF8.',
  server_version: 'PostgreSQL version that the server is compatible with, and the Quorate version.',
  'quorate.server_version':
    'Major version of PostgreSQL to report, 15 or 18. The system catalogs follow it.',
  server_version_num: 'PostgreSQL version that the server is compatible with, as a number.',
  session_authorization: 'Session user, as set by SET SESSION AUTHORIZATION.',
  session_replication_role:
    'Selects the triggers that fire. The value replica disables ordinary triggers and foreign key checks.',
  standard_conforming_strings:
    'Backslashes in ordinary string literals are not escapes. Only a session can turn this off.',
  statement_timeout: 'Cancels a statement that runs for this long. 0 disables the timeout.',
  synchronous_commit: 'Has no effect. A commit always waits until it is durable on a quorum.',
  tcp_keepalives_count: 'Unanswered TCP keepalive probes after which the connection closes.',
  tcp_keepalives_idle:
    'Seconds without traffic before the node sends TCP keepalive probes. 0 selects the default.',
  tcp_keepalives_interval: 'Seconds between TCP keepalive probes.',
  tcp_user_timeout:
    'Closes the connection if the client does not acknowledge or read pending output for this long. Reading large output gets more time. 0 selects the server defaults.',
  TimeZone: 'Time zone in which timestamps with time zone are displayed and interpreted.',
  transaction_deferrable: 'Has no effect. It records the DEFERRABLE mode of the transaction.',
  transaction_isolation:
    'Isolation level that the transaction requested. Every level runs as strictly serializable.',
  transaction_read_only: 'Whether the current transaction is read-only.',
  transaction_replay:
    'Whether a transaction block with a serialization conflict runs again in the server, and continues if its results are identical.',
  transaction_timeout:
    'Terminates a session whose transaction lasts this long, as in PostgreSQL 17. 0 disables the timeout. Replication connections ignore it.',
  transaction_trace:
    'Whether the session traces its transactions. The view quorate_trace shows the last one.',
  txn_max_bytes:
    'Maximum size of the writes of one transaction. A larger transaction fails with 54000. The default scales with --memory.',
  wal_sender_timeout:
    'Ends a replication stream whose consumer has sent nothing for this long. 0 disables the timeout.',
  work_mem:
    'Memory that each sort, hash table or similar operator may use before it spills to disk. The default scales with --memory.',
};
