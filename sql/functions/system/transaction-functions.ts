/** The functions for transaction ids and snapshots. Each has a form for `xid8`, and an older `txid_` form for `bigint`. */
import { notSupported } from '../../errors/sql-error.ts';
import type { Value } from '../../types/datum.ts';
import {
  PG_SNAPSHOT_TYPE,
  TXID_SNAPSHOT_TYPE,
  isVisibleIn,
  openIdsOf,
  snapshotXmax,
  snapshotXmin,
} from '../../types/modules/id-snapshots.ts';
import { xidOfXid8 } from '../../types/modules/xid.ts';
import { xid8Of } from '../../types/modules/xid8.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { BOOL, INT4, INT8, TEXT, XID, XID8 } from '../../types/sql-type.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import { entry, setEntry } from '../function-entry.ts';

const STABLE = { volatility: 'stable' } as const;
const VOLATILE = { volatility: 'volatile' } as const;

interface Form {
  readonly prefix: string;
  readonly current: string;
  readonly status: string;
  readonly id: SqlType;
  readonly snapshot: SqlType<Uint8Array>;
  readonly datumOf: (id: bigint) => Value;
}

const FORMS: readonly Form[] = [
  {
    prefix: 'pg',
    current: 'pg_current_xact_id',
    status: 'pg_xact_status',
    id: XID8,
    snapshot: PG_SNAPSHOT_TYPE.type,
    datumOf: xid8Of,
  },
  {
    prefix: 'txid',
    current: 'txid_current',
    status: 'txid_status',
    id: INT8,
    snapshot: TXID_SNAPSHOT_TYPE.type,
    datumOf: (id) => BigInt.asIntN(64, id),
  },
];

function idOf(datum: Value): bigint {
  return BigInt.asUintN(64, BigInt(datum as string | bigint));
}

/** The functions that ask the cluster, and may therefore wait. */
export const TRANSACTION_STATE_FUNCTIONS: readonly FunctionEntry[] = FORMS.flatMap(
  ({ prefix, current, status, id, snapshot, datumOf }) => [
    entry(current, [], id, ({ versions }) => datumOf(versions.transactionId()), STABLE),
    entry(
      `${current}_if_assigned`,
      [],
      id,
      ({ versions }) => (versions.isIdAssigned() ? datumOf(versions.transactionId()) : null),
      VOLATILE,
    ),
    entry(status, [id], TEXT, (given, { versions }) => versions.statusOf(idOf(given)), VOLATILE),
    entry(
      `${prefix}_current_snapshot`,
      [],
      snapshot,
      ({ versions }) => versions.snapshot(),
      STABLE,
    ),
  ],
);

export const TRANSACTION_FUNCTIONS: readonly FunctionEntry[] = [
  ...TRANSACTION_STATE_FUNCTIONS,
  ...FORMS.flatMap(({ prefix, id, snapshot, datumOf }) => [
    entry(`${prefix}_snapshot_xmin`, [snapshot], id, (datum) => datumOf(snapshotXmin(datum))),
    entry(`${prefix}_snapshot_xmax`, [snapshot], id, (datum) => datumOf(snapshotXmax(datum))),
    entry(`${prefix}_visible_in_snapshot`, [id, snapshot], BOOL, (given, datum) =>
      isVisibleIn(idOf(given), datum),
    ),
  ]),
  entry('xid', [XID8], XID, (id) => xidOfXid8(id)),
  // Nothing needs freezing, so `datfrozenxid` and the related columns are 0, and never grow old.
  ...['age', 'mxid_age'].map((name) =>
    entry(name, [XID], INT4, (xid) => (xid === '0' ? 0 : refuseAge()), STABLE),
  ),
];

export const TRANSACTION_SETS: readonly SetEntry[] = FORMS.map(
  ({ prefix, id, snapshot, datumOf }) =>
    setEntry(`${prefix}_snapshot_xip`, [snapshot], id, (datum) => openIdsOf(datum).map(datumOf)),
);

function refuseAge(): never {
  throw notSupported(
    'the age of a transaction id is not supported',
    'To order rows by their last change, use the column row_revision.',
  );
}
