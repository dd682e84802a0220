/**
 * The tables of the `coord` extension. Its functions and the etcd server read and write their rows directly, by the
 * positions of the columns, so the extension does not allow them to be altered.
 */

export const COORD = 'coord';

export type CoordTableName =
  'counters' | 'outcomes' | 'locks' | 'lock_queue' | 'leases' | 'kv_state' | 'kv';

const COUNTER_TABLES = `
  CREATE TABLE coord.counters (name text PRIMARY KEY, value bigint NOT NULL);
`;

const OUTCOME_TABLES = `
  CREATE TABLE coord.outcomes (
    owner oid,
    id text,
    committed boolean NOT NULL,
    decided_at timestamptz NOT NULL,
    PRIMARY KEY (owner, id)
  );
`;

const LEASE_TABLES = `
  CREATE TABLE coord.leases (
    id bigint PRIMARY KEY,
    ttl interval NOT NULL,
    owner oid NOT NULL,
    renewals bigint NOT NULL,
    ended boolean NOT NULL
  );
`;

const LOCK_TABLES = `
  CREATE TABLE coord.locks (
    name text,
    token bigint,
    lease bigint NOT NULL REFERENCES coord.leases ON DELETE CASCADE,
    value text,
    PRIMARY KEY (name, token)
  );
  CREATE INDEX locks_lease_idx ON coord.locks (lease);
  CREATE TABLE coord.lock_queue (
    name text,
    ticket bigint,
    lease bigint NOT NULL REFERENCES coord.leases ON DELETE CASCADE,
    value text,
    PRIMARY KEY (name, ticket, lease)
  );
  CREATE INDEX lock_queue_lease_idx ON coord.lock_queue (lease);
`;

const KEY_TABLES = `
  CREATE TABLE coord.kv_state (name text PRIMARY KEY, value bigint);
  CREATE TABLE coord.kv (
    key bytea PRIMARY KEY,
    value bytea NOT NULL,
    create_revision bigint,
    version bigint NOT NULL DEFAULT 1,
    lease bigint REFERENCES coord.leases ON DELETE CASCADE
  );
  CREATE INDEX kv_lease_idx ON coord.kv (lease) WHERE lease IS NOT NULL;
`;

/** In the order of creation. The leases lie next to the etcd keys, because a write of a key checks its lease. */
export const COORD_TABLES = [
  COUNTER_TABLES,
  OUTCOME_TABLES,
  LEASE_TABLES,
  KEY_TABLES,
  LOCK_TABLES,
].join('');
