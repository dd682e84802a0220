/**
 * The tables of the `coord` extension. Its functions and the etcd server read and write their rows directly, by the
 * positions of the columns, so the extension does not allow them to be altered.
 */
import { LOADED_LEASES_TRIGGER } from './leases/loaded-leases.ts';

export const COORD = 'coord';

export type CoordTableName =
  | 'counters'
  | 'outcomes'
  | 'locks'
  | 'lock_queue'
  | 'leases'
  | 'lease_renewals'
  | 'kv_state'
  | 'kv';

const COUNTER_TABLES = `
  CREATE TABLE coord.counters (name text PRIMARY KEY, value bigint NOT NULL);
  GRANT SELECT ON coord.counters TO PUBLIC;
`;

const OUTCOME_TABLES = `
  CREATE TABLE coord.outcomes (
    owner regrole,
    id text,
    committed boolean NOT NULL,
    decided_at timestamptz NOT NULL,
    PRIMARY KEY (owner, id)
  );
  GRANT SELECT ON coord.outcomes TO PUBLIC;
  ALTER TABLE coord.outcomes ENABLE ROW LEVEL SECURITY;
  CREATE POLICY own_outcomes ON coord.outcomes FOR SELECT USING (pg_get_userbyid(owner) = current_user);
`;

const LEASE_TABLES = `
  CREATE TABLE coord.leases (
    id bigint PRIMARY KEY,
    ttl interval NOT NULL,
    owner oid NOT NULL,
    ended boolean NOT NULL,
    table_id bigint NOT NULL
  );
  GRANT SELECT, REFERENCES ON coord.leases TO PUBLIC;
  ALTER TABLE coord.leases ENABLE ROW LEVEL SECURITY;
  CREATE POLICY own_leases ON coord.leases FOR SELECT USING (pg_has_role(owner, 'USAGE'));
  CREATE TABLE coord.lease_renewals (lease bigint PRIMARY KEY, renewed_at timestamptz NOT NULL);
`;

const LOCK_TABLES = `
  CREATE TABLE coord.locks (
    name text,
    token bigint,
    lease bigint NOT NULL REFERENCES coord.leases ON DELETE CASCADE,
    value text,
    call_id bigint,
    PRIMARY KEY (name, token)
  );
  CREATE UNIQUE INDEX locks_lease_idx ON coord.locks (lease, name);
  CREATE TABLE coord.lock_queue (
    name text,
    ticket bigint,
    lease bigint NOT NULL REFERENCES coord.leases ON DELETE CASCADE,
    value text,
    call_id bigint,
    PRIMARY KEY (name, ticket, lease)
  );
  CREATE UNIQUE INDEX lock_queue_lease_idx ON coord.lock_queue (lease, name);
  GRANT SELECT ON coord.locks, coord.lock_queue TO PUBLIC;
`;

/**
 * The triggers do for SQL what the etcd server does natively (ETCD-1). The revision row is written at the commit, so
 * that an open transaction does not hold its lock.
 */
const KEY_TABLES = `
  CREATE TABLE coord.kv_state (name text PRIMARY KEY, value bigint);
  CREATE TABLE coord.kv (
    key bytea PRIMARY KEY CHECK (key <> ''),
    value bytea NOT NULL,
    create_revision bigint,
    version bigint NOT NULL DEFAULT 1 CHECK (version > 0),
    lease bigint REFERENCES coord.leases ON DELETE CASCADE
  );
  CREATE INDEX kv_lease_idx ON coord.kv (lease) WHERE lease IS NOT NULL;
  CREATE FUNCTION coord.kv_trigger() RETURNS trigger LANGUAGE plpgsql
  SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
  BEGIN
    IF TG_OP = 'TRUNCATE' THEN
      RAISE feature_not_supported USING MESSAGE = 'cannot truncate table "kv" of extension "coord"',
        DETAIL = 'Watchers would miss the deletions.', HINT = 'Use DELETE instead.';
    ELSIF TG_WHEN = 'AFTER' THEN
      INSERT INTO coord.kv_state VALUES ('revision', NULL) ON CONFLICT (name) DO UPDATE SET value = NULL;
    ELSIF NEW.key = OLD.key THEN
      NEW.version := OLD.version + 1;
      NEW.create_revision :=
        coalesce(OLD.create_revision, (SELECT row_revision FROM coord.kv WHERE key = OLD.key));
    ELSE
      NEW.version := 1;
      NEW.create_revision := NULL;
    END IF;
    RETURN NEW;
  END $$;
  REVOKE EXECUTE ON FUNCTION coord.kv_trigger() FROM PUBLIC;
  CREATE TRIGGER kv_version BEFORE UPDATE ON coord.kv FOR EACH ROW EXECUTE FUNCTION coord.kv_trigger();
  CREATE TRIGGER kv_truncate BEFORE TRUNCATE ON coord.kv EXECUTE FUNCTION coord.kv_trigger();
  CREATE CONSTRAINT TRIGGER kv_revision AFTER INSERT OR UPDATE OR DELETE ON coord.kv
    DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION coord.kv_trigger();
  ALTER TABLE coord.kv ENABLE ALWAYS TRIGGER kv_version, ENABLE ALWAYS TRIGGER kv_truncate,
    ENABLE ALWAYS TRIGGER kv_revision;
`;

/** In the order of creation. The leases lie next to the etcd keys, because a write of a key checks its lease. */
export const COORD_TABLES = [
  COUNTER_TABLES,
  OUTCOME_TABLES,
  LEASE_TABLES,
  KEY_TABLES,
  LOCK_TABLES,
  LOADED_LEASES_TRIGGER,
].join('');

/**
 * The tables whose rows pg_dump includes, each with the condition that selects them. No lease survives a dump, so locks
 * and the keys that have a lease are left out. The leases are included only because users' rows may reference them.
 * `kv_state` describes the history of the keys, which a dump does not have.
 */
export const DUMPED_TABLES: readonly (readonly [CoordTableName, string])[] = [
  ['counters', ''],
  ['outcomes', 'WHERE owner::pg_catalog.oid IN (SELECT oid FROM pg_catalog.pg_roles)'],
  ['leases', ''],
  ['kv', 'WHERE lease IS NULL'],
];
