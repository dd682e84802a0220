/** Clients that send random requests to etcd's KV service, and that write the same keys through SQL. */
import type * as etcd from '../../../../../sql/coord/keys/key-requests.ts';
import { NO_BYTES } from '../../../../../sql/coord/keys/key-tables.ts';
import type { EtcdApi, EtcdCall } from '../../../etcd/etcd-api.ts';
import type { SimClient } from '../../client.ts';
import { attempt, firstValue, hasFailedWith, requireThat, type CoordRun } from './coord-run.ts';
import type { EtcdNodes } from './etcd-nodes.ts';
import type { KeyChecker } from './key-checker.ts';
import { textOf } from './key-model.ts';
import type { HeldLease, LeaseChecker } from './lease-checker.ts';

export const KEY_COUNT = 6;
export const COMPACTED = 'required revision has been compacted';
export const NO_LEASE = 'requested lease not found';

export interface EtcdSetting {
  readonly run: CoordRun;
  readonly nodes: EtcdNodes;
  readonly keys: KeyChecker;
  readonly leases: LeaseChecker;
  /** All leases that were granted, the newest last. */
  readonly granted: HeldLease[];
}

export function keyRange(key: string, rangeEnd = ''): etcd.KeyRange {
  return { key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) };
}

export function txnOf(...success: etcd.RequestOp[]): etcd.TxnRequest {
  return { compare: [], success, failure: [] };
}

export function putOf(
  key: Uint8Array,
  value: Uint8Array,
  lease = 0n,
  prevKv = false,
): etcd.RequestOp {
  return { requestPut: { key, value, lease, prevKv, ignoreValue: false, ignoreLease: false } };
}

export class KeyClients {
  readonly #setting: EtcdSetting;
  readonly #run: CoordRun;

  constructor(setting: EtcdSetting) {
    this.#setting = setting;
    this.#run = setting.run;
  }

  async request(): Promise<void> {
    const { run, nodes, keys, granted } = this.#setting;
    await run.pauseUpTo(run.pick([5, 600]));
    if (run.happens(0.04)) return this.#compact();
    const value = Buffer.from(`v${run.newId()}`);
    const lease = run.happens(0.3) ? granted.at(-run.random.int(1, 3)) : undefined;
    const put = (key: number): etcd.RequestOp =>
      putOf(Buffer.from(`k${key}`), value, lease?.id, run.happens(0.5));
    const request = run.pick([
      () => txnOf(put(this.#anyKey())),
      () => txnOf(this.#deletion(this.#anyRange())),
      () => txnOf(this.#read(run.happens(0.3) ? this.#recentRevision() : 0, run.happens(0.2))),
      () => this.#txn(put),
      () => this.#txn(put),
    ])();
    const { revision: past = 0, serializable = false } = request.success[0]?.requestRange ?? {};
    const start = keys.begin();
    const refusals = [COMPACTED, NO_LEASE, ...(serializable ? ['is a future revision'] : [])];
    const outcome = await nodes.call((api, call) => send(api, request, call), refusals);
    if (outcome.kind === 'ok') {
      keys.answered(request, outcome.value, serializable ? undefined : start);
      const isReadable = past === 0 || serializable || past >= start.compacted;
      requireThat(isReadable, `revision ${past} was read after a compaction at ${start.compacted}`);
      return;
    }
    keys.unanswered(value, outcome);
    if (hasFailedWith(outcome, COMPACTED)) keys.noteCompacted(past, 'a read');
    if (hasFailedWith(outcome, NO_LEASE) && lease !== undefined) lease.refusedMs ??= run.nowMs;
  }

  /** The transaction sometimes stays open for longer than etcd's writers wait for its row lock. */
  async writeInSql(client: SimClient): Promise<void> {
    const { run, keys } = this.#setting;
    await run.pauseUpTo(1000);
    const range = keyRange(`k${this.#anyKey()}`);
    const [key, value, isPut] = [textOf(range.key), `v${run.newId()}`, run.happens(0.7)];
    const text = isPut
      ? `INSERT INTO coord.kv (key, value) VALUES ('${key}', '${value}') ` +
        'ON CONFLICT (key) DO UPDATE SET value = excluded.value, lease = NULL RETURNING 1'
      : `DELETE FROM coord.kv WHERE key = '${key}' RETURNING 1`;
    const start = keys.begin();
    const outcome = await client.transaction(async () => {
      const { length } = await client.query(text);
      if (run.happens(0.2)) await run.pauseUpTo(500);
      return length;
    });
    if (isPut) keys.unanswered(Buffer.from(value), outcome);
    if (outcome.kind !== 'ok' || outcome.value === 0) return;
    const revision = firstValue(await attempt(client, 'SELECT coord.last_revision()'));
    const op = isPut ? putOf(range.key, Buffer.from(value)) : this.#deletion(range);
    if (revision !== undefined) keys.wrote(txnOf(op), Number(revision), start);
  }

  async #compact(): Promise<void> {
    const { nodes, keys } = this.#setting;
    const { compaction } = keys;
    const revision = this.#recentRevision();
    const start = keys.begin();
    compaction.sent = Math.max(compaction.sent, revision);
    const outcome = await nodes.call((api, call) => api.compact({ revision }, call), [COMPACTED]);
    if (outcome.kind !== 'ok') return;
    keys.noteRevision(outcome.value.header.revision, 'a compaction', start);
    compaction.acknowledged = Math.max(compaction.acknowledged, revision);
  }

  /** A branch writes each key at most once, as etcd requires. */
  #txn(put: (key: number) => etcd.RequestOp): etcd.TxnRequest {
    const run = this.#run;
    const branch = (): etcd.RequestOp[] => {
      const first = this.#anyKey();
      return Array.from({ length: run.random.int(0, 3) }, (_, i) => {
        const key = (first + i) % KEY_COUNT;
        const nested = () => ({ compare: [this.#compare()], success: [put(key)], failure: [] });
        return run.pick<() => etcd.RequestOp>([
          () => put(key),
          () => this.#deletion(keyRange(`k${key}`)),
          () => this.#read(0, false),
          () => ({ requestTxn: nested() }),
        ])();
      });
    };
    return { compare: [this.#compare()], success: branch(), failure: branch() };
  }

  #compare(): etcd.Compare {
    const run = this.#run;
    const operand = run.pick([
      { target: 'VERSION', version: run.random.int(0, 2) },
      { target: 'CREATE', createRevision: run.pick([0, this.#recentRevision()]) },
      { target: 'MOD', modRevision: this.#recentRevision() },
      { target: 'LEASE', lease: 0n },
      { target: 'VALUE', value: Buffer.from(`v${run.random.int(1, 9)}`) },
    ] as const);
    const result = run.pick(['EQUAL', 'NOT_EQUAL', 'GREATER', 'LESS'] as const);
    return { ...this.#anyRange(), ...operand, result };
  }

  #read(revision: number, serializable: boolean): etcd.RequestOp {
    const requestRange: etcd.RangeRequest = {
      ...(this.#run.happens(0.2) ? keyRange('\0', '\0') : this.#anyRange()),
      revision,
      serializable,
      limit: this.#run.pick([0, 0, 2]),
      sortOrder: this.#run.pick(['NONE', 'DESCEND'] as const),
      sortTarget: 'KEY',
      keysOnly: false,
      countOnly: false,
      minModRevision: 0,
      maxModRevision: 0,
      minCreateRevision: 0,
      maxCreateRevision: 0,
    };
    return { requestRange };
  }

  #deletion(range: etcd.KeyRange): etcd.RequestOp {
    return { requestDeleteRange: { ...range, prevKv: this.#run.happens(0.5) } };
  }

  #anyKey(): number {
    return this.#run.random.int(0, KEY_COUNT - 1);
  }

  #anyRange(): etcd.KeyRange {
    const first = this.#anyKey();
    const rangeEnd = this.#run.happens(0.3) ? Buffer.from(`k${first + 3}`) : NO_BYTES;
    return { key: Buffer.from(`k${first}`), rangeEnd };
  }

  #recentRevision(): number {
    return this.#run.pick([
      ...this.#setting.keys.revisions.slice(-8),
      this.#setting.keys.begin().revision,
    ]);
  }
}

/** Sends a transaction that is one unconditional operation as the call of that name. */
async function send(
  api: EtcdApi,
  request: etcd.TxnRequest,
  call: EtcdCall,
): Promise<etcd.TxnResponse> {
  const [op] = request.compare.length === 0 ? request.success : [];
  const single = (header: etcd.ResponseHeader, response: etcd.ResponseOp): etcd.TxnResponse => ({
    header,
    succeeded: true,
    responses: [response],
  });
  if (op?.requestRange !== undefined) {
    const responseRange = await api.range(op.requestRange, call);
    return single(responseRange.header, { responseRange });
  }
  if (op?.requestPut !== undefined) {
    const responsePut = await api.put(op.requestPut, call);
    return single(responsePut.header, { responsePut });
  }
  if (op?.requestDeleteRange === undefined) return api.txn(request, call);
  const responseDeleteRange = await api.deleteRange(op.requestDeleteRange, call);
  return single(responseDeleteRange.header, { responseDeleteRange });
}
