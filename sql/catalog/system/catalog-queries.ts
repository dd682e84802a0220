/** The queries behind the views of pg_catalog. A view column that is not listed here is NULL. */
import { serverSetColumns } from '../../functions/system/server-sets.ts';
import type { ViewQuery } from './view-query.ts';
import { SUBSCRIPTION_QUERIES } from './subscription-queries.ts';

const USER_SCHEMA = `n.nspname NOT IN ('pg_catalog', 'information_schema')`;
const NAMED_CLASS =
  'FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace';
const NAMED_INDEX = `FROM pg_catalog.pg_index x
  JOIN pg_catalog.pg_class c ON c.oid = x.indrelid
  JOIN pg_catalog.pg_class i ON i.oid = x.indexrelid
  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace`;

const CONFIG = `(SELECT s.setconfig FROM pg_catalog.pg_db_role_setting s
  WHERE s.setdatabase = 0 AND s.setrole = r.oid)`;
const ROLE: ViewQuery['columns'] = {
  rolname: 'r.rolname',
  rolsuper: 'r.rolsuper',
  rolinherit: 'r.rolinherit',
  rolcreaterole: 'r.rolcreaterole',
  rolcreatedb: 'r.rolcreatedb',
  rolcanlogin: 'r.rolcanlogin',
  rolreplication: 'r.rolreplication',
  rolconnlimit: 'r.rolconnlimit',
  rolpassword: `'********'`,
  rolvaliduntil: 'r.rolvaliduntil',
  rolbypassrls: 'r.rolbypassrls',
  rolconfig: CONFIG,
  oid: 'r.oid',
};
const USER: ViewQuery['columns'] = {
  usename: 'r.rolname',
  usesysid: 'r.oid',
  usecreatedb: 'r.rolcreatedb',
  usesuper: 'r.rolsuper',
  userepl: 'r.rolreplication',
  usebypassrls: 'r.rolbypassrls',
  passwd: `'********'`,
  valuntil: 'r.rolvaliduntil',
  useconfig: CONFIG,
};
const TABLE_IDENTITY = { relid: 'c.oid', schemaname: 'n.nspname', relname: 'c.relname' };
const INDEX_IDENTITY = {
  relid: 'c.oid',
  indexrelid: 'i.oid',
  schemaname: 'n.nspname',
  relname: 'c.relname',
  indexrelname: 'i.relname',
};

/** Defines statistics columns that Quorate does not track. They are always 0. */
function counters(names: string): ViewQuery['columns'] {
  return Object.fromEntries(names.split(' ').map((name) => [name, '0']));
}

const TABLE_CHANGES = counters('n_tup_ins n_tup_upd n_tup_del n_tup_hot_upd');
const TABLE_SCANS = counters('seq_scan seq_tup_read idx_scan idx_tup_fetch');
const COUNTED_TABLE_SCANS = {
  ...TABLE_SCANS,
  seq_scan: 'coalesce(u.scans, 0)',
  idx_scan: 'u.index_scans',
};
const TABLE_MAINTENANCE = {
  ...counters('n_dead_tup n_ins_since_vacuum vacuum_count autovacuum_count'),
  n_live_tup: 'coalesce(s.n_live_tup, 0)',
  n_mod_since_analyze: 'coalesce(s.n_mod_since_analyze, 0)',
  last_analyze: 's.last_analyze',
  last_autoanalyze: 's.last_autoanalyze',
  analyze_count: 'coalesce(s.analyze_count, 0)',
  autoanalyze_count: 'coalesce(s.autoanalyze_count, 0)',
};
const TABLE_BLOCKS = counters('heap_blks_read heap_blks_hit idx_blks_read idx_blks_hit');
const INDEX_SCANS = { ...counters('idx_tup_read idx_tup_fetch'), idx_scan: 'coalesce(u.scans, 0)' };
const DATABASE_IDENTITY = { datid: 'd.oid', datname: 'd.datname' };
/** The Prometheus exporter skips a database for which one of these is NULL. */
const DATABASE_COUNTERS = counters(
  'blks_read blks_hit conflicts temp_files temp_bytes blk_read_time blk_write_time session_time active_time ' +
    'idle_in_transaction_time sessions_abandoned sessions_fatal sessions_killed',
);

/** Selects the counts of a function with the alias `k`, which has no row for an unused object. */
function countsOf(set: string): ViewQuery['columns'] {
  return Object.fromEntries(
    Object.keys(own(set))
      .slice(1)
      .map((name) => [name, `coalesce(k.${name}, 0)`]),
  );
}

/** Defines the view of a process that only PostgreSQL has. Monitoring agents expect its one row. */
function idleProcess(names: string): ViewQuery {
  return {
    columns: { ...counters(names), stats_reset: 'pg_catalog.pg_postmaster_start_time()' },
    from: '',
  };
}

/** Defines the `all`, `user` and `sys` variants of a statistics view, such as `pg_stat_all_tables`. */
function statisticsViews(
  prefix: string,
  what: string,
  columns: ViewQuery['columns'],
  from: string,
): Record<string, ViewQuery> {
  return {
    [`${prefix}_all_${what}`]: { columns, from },
    [`${prefix}_user_${what}`]: { columns, from: `${from} AND ${USER_SCHEMA}` },
    [`${prefix}_sys_${what}`]: { columns, from: `${from} AND NOT (${USER_SCHEMA})` },
  };
}

const TABLES = `${NAMED_CLASS} WHERE c.relkind IN ('r', 'm')`;
const INDEXES = `${NAMED_INDEX} WHERE c.relkind IN ('r', 'm')`;
const SEQUENCES = `${NAMED_CLASS} WHERE c.relkind = 'S'`;

/** Defines a view that selects all columns of a function in sql/functions/system/server-sets.ts. */
function allOf(name: string): ViewQuery {
  return { columns: own(name), from: `FROM pg_catalog.${name}() s` };
}

function own(set: string): ViewQuery['columns'] {
  return Object.fromEntries(
    serverSetColumns(set).map((column) => {
      const name = column.slice(0, column.indexOf(':'));
      return [name, `s.${name}`];
    }),
  );
}

export const CATALOG_QUERIES: Readonly<Record<string, ViewQuery>> = {
  pg_available_extensions: {
    columns: { ...own('pg_available_extensions'), installed_version: 'x.extversion' },
    from: 'FROM pg_catalog.pg_available_extensions() s LEFT JOIN pg_catalog.pg_extension x ON s.name = x.extname',
  },
  pg_available_extension_versions: {
    columns: { ...own('pg_available_extension_versions'), installed: 'x.extname IS NOT NULL' },
    from: `FROM pg_catalog.pg_available_extension_versions() s
      LEFT JOIN pg_catalog.pg_extension x ON s.name = x.extname AND s.version = x.extversion`,
  },
  pg_cursors: allOf('pg_cursor'),
  pg_hba_file_rules: allOf('pg_hba_file_rules'),
  pg_locks: allOf('pg_lock_status'),
  pg_prepared_statements: allOf('pg_prepared_statement'),
  pg_settings: allOf('pg_show_all_settings'),
  quorate_table_modes: allOf('quorate_get_table_modes'),
  quorate_trace: allOf('quorate_get_trace'),
  pg_stat_conflicts: allOf('pg_stat_get_conflicts'),
  pg_stat_queries: allOf('pg_stat_get_queries'),
  pg_stat_index_suggestions: allOf('pg_stat_get_index_suggestions'),
  pg_stat_query_nodes: allOf('pg_stat_get_query_nodes'),
  ...SUBSCRIPTION_QUERIES,
  pg_timezone_abbrevs: allOf('pg_timezone_abbrevs'),
  pg_timezone_names: allOf('pg_timezone_names'),
  pg_stat_activity: {
    columns: { ...own('pg_stat_get_activity'), datname: 'd.datname' },
    from: `FROM pg_catalog.pg_stat_get_activity(NULL) s
      LEFT JOIN pg_catalog.pg_database d ON s.datid = d.oid`,
  },
  pg_stat_progress_cluster: {
    columns: {
      pid: 's.pid',
      datid: 's.datid',
      datname: 'd.datname',
      relid: 's.relid',
      command: `CASE s.param1 WHEN 3 THEN 'ALTER TABLE' WHEN 4 THEN 'CREATE DATABASE' END`,
      phase: `CASE s.param2 WHEN 1 THEN 'seq scanning heap' WHEN 4 THEN 'writing new heap'
        WHEN 5 THEN 'swapping relation files' WHEN 6 THEN 'rebuilding index' WHEN 8 THEN 'catching up' END`,
      cluster_index_relid: 's.param3::oid',
      heap_tuples_scanned: 's.param4',
      heap_tuples_written: 's.param5',
      ...counters('heap_blks_total heap_blks_scanned'),
      index_rebuild_count: 's.param8',
    },
    from: `FROM pg_catalog.pg_stat_get_progress_info('CLUSTER') s
      LEFT JOIN pg_catalog.pg_database d ON s.datid = d.oid`,
  },
  pg_stat_progress_copy: {
    columns: {
      pid: 's.pid',
      datid: 's.datid',
      datname: 'd.datname',
      relid: 's.relid',
      command: `CASE s.param5 WHEN 1 THEN 'COPY FROM' WHEN 2 THEN 'COPY TO' END`,
      type: `CASE s.param6 WHEN 3 THEN 'PIPE' END`,
      bytes_processed: 's.param1',
      bytes_total: 's.param2',
      tuples_processed: 's.param3',
      tuples_excluded: 's.param4',
      tuples_skipped: 's.param7',
    },
    from: `FROM pg_catalog.pg_stat_get_progress_info('COPY') s
      LEFT JOIN pg_catalog.pg_database d ON s.datid = d.oid`,
  },
  pg_stat_progress_create_index: {
    columns: {
      pid: 's.pid',
      datid: 's.datid',
      datname: 'd.datname',
      relid: 's.relid',
      index_relid: 's.param7::oid',
      command: `CASE s.param1 WHEN 1 THEN 'CREATE INDEX' WHEN 3 THEN 'REINDEX' END`,
      phase: `CASE s.param10 WHEN 2 THEN 'building index' WHEN 3 THEN 'waiting for writers before validation'
        WHEN 6 THEN 'index validation: scanning table' END`,
      ...counters('lockers_total lockers_done current_locker_pid blocks_total blocks_done'),
      tuples_total: `coalesce((SELECT greatest(c.reltuples, 0)::bigint FROM pg_catalog.pg_class c
        WHERE c.oid = s.relid), 0)`,
      tuples_done: 's.param13',
      partitions_total: 's.param14',
      partitions_done: 's.param15',
    },
    from: `FROM pg_catalog.pg_stat_get_progress_info('CREATE INDEX') s
      LEFT JOIN pg_catalog.pg_database d ON s.datid = d.oid`,
  },
  pg_replication_slots: {
    columns: {
      ...own('pg_get_replication_slots'),
      // Debezium looks for its slot by the name that it has connected to, which may be an alias.
      database:
        'CASE WHEN d.datname = current_database() THEN current_database() ELSE d.datname END',
    },
    from: `FROM pg_catalog.pg_get_replication_slots() s
      LEFT JOIN pg_catalog.pg_database d ON s.datoid = d.oid`,
  },
  pg_stat_replication: {
    columns: {
      ...own('pg_stat_get_wal_senders'),
      usesysid: 'a.usesysid',
      usename: 'a.usename',
      application_name: 'a.application_name',
      client_addr: 'a.client_addr',
      client_port: 'a.client_port',
      backend_start: 'a.backend_start',
    },
    from: `FROM pg_catalog.pg_stat_get_wal_senders() s
      JOIN pg_catalog.pg_stat_get_activity(NULL) a ON a.pid = s.pid`,
  },
  pg_stat_replication_slots: {
    columns: {
      ...own('pg_stat_get_replication_slots'),
      ...counters('spill_txns spill_count spill_bytes stream_txns stream_count stream_bytes'),
    },
    from: 'FROM pg_catalog.pg_stat_get_replication_slots() s',
  },
  pg_stat_ssl: {
    columns: {
      pid: 's.pid',
      ssl: 's.ssl',
      version: 's.sslversion',
      cipher: 's.sslcipher',
      bits: 's.sslbits',
      client_dn: 's.ssl_client_dn',
    },
    from: 'FROM pg_catalog.pg_stat_get_activity(NULL) s WHERE s.client_port IS NOT NULL',
  },
  pg_stat_gssapi: {
    columns: { pid: 's.pid', gss_authenticated: 's.gss_auth', encrypted: 's.gss_enc' },
    from: 'FROM pg_catalog.pg_stat_get_activity(NULL) s WHERE s.client_port IS NOT NULL',
  },
  pg_publication_tables: {
    columns: {
      pubname: 'p.pubname',
      schemaname: 'n.nspname',
      tablename: 'c.relname',
      attnames: `(SELECT pg_catalog.array_agg(a.attname ORDER BY a.attnum) FROM pg_catalog.pg_attribute a
        WHERE a.attrelid = t.relid AND a.attnum > 0 AND NOT a.attisdropped
          AND (t.attrs IS NULL OR a.attnum = ANY (t.attrs)))`,
      rowfilter: 'pg_catalog.pg_get_expr(t.qual, t.relid)',
    },
    from: `FROM pg_catalog.pg_publication p
      CROSS JOIN LATERAL pg_catalog.pg_get_publication_tables(p.pubname) t
      JOIN pg_catalog.pg_class c ON c.oid = t.relid
      JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace`,
  },
  pg_policies: {
    columns: {
      schemaname: 'n.nspname',
      tablename: 'c.relname',
      policyname: 'p.polname',
      permissive: `CASE WHEN p.polpermissive THEN 'PERMISSIVE' ELSE 'RESTRICTIVE' END`,
      roles: `CASE WHEN p.polroles = '{0}' THEN '{public}'::name[]
        ELSE ARRAY(SELECT r.rolname FROM pg_catalog.pg_authid r
          WHERE r.oid = ANY (p.polroles) ORDER BY r.rolname) END`,
      cmd: `CASE p.polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE'
        WHEN 'd' THEN 'DELETE' WHEN '*' THEN 'ALL' END`,
      qual: 'pg_get_expr(p.polqual, p.polrelid)',
      with_check: 'pg_get_expr(p.polwithcheck, p.polrelid)',
    },
    from: `${NAMED_CLASS} JOIN pg_catalog.pg_policy p ON p.polrelid = c.oid`,
  },
  pg_tables: {
    columns: {
      schemaname: 'n.nspname',
      tablename: 'c.relname',
      tableowner: 'pg_get_userbyid(c.relowner)',
      hasindexes: 'c.relhasindex',
      hasrules: 'c.relhasrules',
      hastriggers: 'c.relhastriggers',
      rowsecurity: 'c.relrowsecurity',
    },
    from: `${NAMED_CLASS} WHERE c.relkind IN ('r', 'p')`,
  },
  pg_indexes: {
    columns: {
      schemaname: 'n.nspname',
      tablename: 'c.relname',
      indexname: 'i.relname',
      indexdef: 'pg_get_indexdef(i.oid)',
    },
    // Migrations skip the indexes that this view lists, so it omits those whose build may still fail.
    from: `${NAMED_INDEX} WHERE c.relkind IN ('r', 'm', 'p') AND (x.indisvalid OR c.relkind = 'p')`,
  },
  pg_views: {
    columns: {
      schemaname: 'n.nspname',
      viewname: 'c.relname',
      viewowner: 'pg_get_userbyid(c.relowner)',
      definition: 'pg_get_viewdef(c.oid)',
    },
    from: `${NAMED_CLASS} WHERE c.relkind = 'v'`,
  },
  pg_matviews: {
    columns: {
      schemaname: 'n.nspname',
      matviewname: 'c.relname',
      matviewowner: 'pg_get_userbyid(c.relowner)',
      hasindexes: 'c.relhasindex',
      ispopulated: 'c.relispopulated',
      definition: 'pg_get_viewdef(c.oid)',
    },
    from: `${NAMED_CLASS} WHERE c.relkind = 'm'`,
  },
  pg_sequences: {
    columns: {
      schemaname: 'n.nspname',
      sequencename: 'c.relname',
      sequenceowner: 'pg_get_userbyid(c.relowner)',
      data_type: 's.seqtypid',
      start_value: 's.seqstart',
      min_value: 's.seqmin',
      max_value: 's.seqmax',
      increment_by: 's.seqincrement',
      cycle: 's.seqcycle',
      cache_size: 's.seqcache',
      last_value:
        "CASE WHEN has_sequence_privilege(c.oid, 'SELECT, USAGE') THEN pg_sequence_last_value(c.oid) END",
    },
    from: `FROM pg_catalog.pg_sequence s JOIN pg_catalog.pg_class c ON c.oid = s.seqrelid
      JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace`,
  },
  pg_stats: {
    columns: {
      schemaname: 'n.nspname',
      tablename: 'c.relname',
      attname: 'a.attname',
      inherited: 's.stainherit',
      null_frac: 's.stanullfrac',
      n_distinct: 's.stadistinct',
      most_common_vals: 's.stavalues1',
      most_common_freqs: 's.stanumbers1',
      correlation: 's.stanumbers3[1]',
    },
    from: `FROM pg_catalog.pg_statistic s JOIN pg_catalog.pg_class c ON c.oid = s.starelid
      JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum = s.staattnum
      JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
      WHERE has_column_privilege(c.oid, a.attnum, 'select')
        AND (NOT c.relrowsecurity OR NOT row_security_active(c.oid))`,
    isBarrier: true,
  },
  pg_roles: { columns: ROLE, from: 'FROM pg_catalog.pg_authid r' },
  pg_user: { columns: USER, from: 'FROM pg_catalog.pg_authid r WHERE r.rolcanlogin' },
  pg_shadow: {
    columns: { ...USER, passwd: 'r.rolpassword' },
    from: 'FROM pg_catalog.pg_authid r WHERE r.rolcanlogin',
  },
  pg_group: {
    columns: {
      groname: 'r.rolname',
      grosysid: 'r.oid',
      grolist: `ARRAY(SELECT m.member FROM pg_catalog.pg_auth_members m WHERE m.roleid = r.oid)`,
    },
    from: 'FROM pg_catalog.pg_authid r WHERE NOT r.rolcanlogin',
  },
  ...statisticsViews(
    'pg_stat',
    'tables',
    {
      ...TABLE_IDENTITY,
      ...COUNTED_TABLE_SCANS,
      ...TABLE_CHANGES,
      ...TABLE_MAINTENANCE,
      ...countsOf('pg_stat_get_table_counts'),
    },
    `${NAMED_CLASS} LEFT JOIN pg_catalog.pg_stat_get_table_upkeep() s ON s.relid = c.oid
      LEFT JOIN pg_catalog.pg_stat_get_scans() u ON u.relid = c.oid
      LEFT JOIN pg_catalog.pg_stat_get_table_counts() k ON k.relid = c.oid
      WHERE c.relkind IN ('r', 'm', 'p')`,
  ),
  ...statisticsViews(
    'pg_stat_xact',
    'tables',
    { ...TABLE_IDENTITY, ...TABLE_SCANS, ...TABLE_CHANGES },
    TABLES,
  ),
  ...statisticsViews('pg_statio', 'tables', { ...TABLE_IDENTITY, ...TABLE_BLOCKS }, TABLES),
  ...statisticsViews(
    'pg_stat',
    'indexes',
    { ...INDEX_IDENTITY, ...INDEX_SCANS },
    `${NAMED_INDEX} LEFT JOIN pg_catalog.pg_stat_get_scans() u ON u.relid = i.oid
      WHERE c.relkind IN ('r', 'm')`,
  ),
  ...statisticsViews(
    'pg_statio',
    'indexes',
    { ...INDEX_IDENTITY, ...counters('idx_blks_read idx_blks_hit') },
    INDEXES,
  ),
  ...statisticsViews(
    'pg_statio',
    'sequences',
    { ...TABLE_IDENTITY, ...counters('blks_read blks_hit') },
    SEQUENCES,
  ),
  pg_stat_database: {
    columns: {
      ...DATABASE_IDENTITY,
      ...DATABASE_COUNTERS,
      ...countsOf('pg_stat_get_database_counts'),
    },
    from: 'FROM pg_catalog.pg_database d LEFT JOIN pg_catalog.pg_stat_get_database_counts() k ON k.datid = d.oid',
  },
  pg_stat_database_conflicts: {
    columns: {
      ...DATABASE_IDENTITY,
      ...counters('confl_tablespace confl_lock confl_snapshot confl_bufferpin confl_deadlock'),
    },
    from: 'FROM pg_catalog.pg_database d',
  },
  pg_stat_archiver: idleProcess('archived_count failed_count'),
  pg_stat_bgwriter: idleProcess(
    'checkpoints_timed checkpoints_req checkpoint_write_time checkpoint_sync_time buffers_checkpoint ' +
      'buffers_clean maxwritten_clean buffers_backend buffers_backend_fsync buffers_alloc',
  ),
  pg_stat_checkpointer: idleProcess(
    'num_timed num_requested num_done restartpoints_timed restartpoints_req restartpoints_done write_time ' +
      'sync_time buffers_written slru_written',
  ),
  pg_stat_wal: idleProcess(
    'wal_records wal_fpi wal_bytes wal_buffers_full wal_write wal_sync wal_write_time wal_sync_time',
  ),
};
