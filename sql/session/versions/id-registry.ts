/**
 * The registry of transaction ids (XID-1). A transaction that asks for its id first commits a *registration*, a row in
 * the system span whose commit timestamp gives the id. Its own commit deletes the row. The rows at a snapshot are
 * therefore exactly the transactions in progress there.
 *
 * An abort replaces the row by an *abort record*, after which the transaction cannot commit. Any node may do that at any
 * time. A reader does it for the transactions of a node that has restarted or does not answer.
 */
import { must } from '../../../base/assert.ts';
import type { NodeId } from '../../../base/ids.ts';
import { ROW_END, SYSTEM_SPAN, encodeId } from '../../../base/kv/keyspace.ts';
import { firstKeysIn } from '../../../base/kv/first-keys.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvTxn, SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError, LeaderChange } from '../../../base/kv/kv-errors.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { type Key, type Span, prefixSpan } from '../../../base/span.ts';
import { type Timestamp, addMs } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { QUESTIONS } from '../questions.ts';
import { idAt, isAligned, timestampOfId } from './id-numbers.ts';
import { threshold } from '../../../base/thresholds.ts';

const OPEN_SPAN = prefixSpan(`${SYSTEM_SPAN.start}open-transactions/` as Key);
const ABORTED_SPAN = prefixSpan(`${SYSTEM_SPAN.start}aborted-transactions/` as Key);
const TXN_BYTES = 1 << 20;
/** How long after its assignment the outcome of an id is known. */
const STATUS_MS = 3_600_000;
/** A node deletes old abort records at every hundredth of its aborts, and more of them than it has added. */
const ABORTS_PER_PURGE = threshold('id-registry.ABORTS_PER_PURGE', 100, 1);
const PURGED_MAX = threshold('id-registry.PURGED_MAX', 1000, 1);
/** How often a node removes the registrations that it has abandoned, as in a crash. There may be no reader. */
const IDS_PER_SWEEP = threshold('id-registry.IDS_PER_SWEEP', 1000, 2);
/** How often a node is asked whether it still runs the transactions that readers find in progress. */
const CHECK_MS = 1000;
/** The transactions of a node are aborted after this many unanswered questions in a row. */
const UNANSWERED_MAX = 5;
/** A key is used again only after this many others, because a two-phase commit resolves its deletion with a delay. */
const SPARE_KEYS = threshold('id-registry.SPARE_KEYS', 32, 0);

type Outcome = 'committed' | 'aborted';

export interface Registration {
  readonly key: Key;
  readonly ts: Timestamp;
}

export class IdRegistry {
  readonly #kv: KvClient;
  readonly #env: SessionEnv;
  /** An abort must go on after its session has ended. */
  readonly #background = new AbortController().signal;
  /** The keys of this node's running transactions. */
  readonly #held = new Set<Key>();
  /** Keys whose rows are certainly deleted. Using them again keeps tombstones out of the readers' scans. */
  readonly #free: Key[] = [];
  readonly #checkedNodes = new Set<NodeId>();
  #idCount = 0;
  #abortCount = 0;

  constructor(kv: KvClient, env: SessionEnv) {
    this.#kv = kv;
    this.#env = env;
    kv.peers.onQuestion(QUESTIONS.openTransactions, () => [...this.#held]);
  }

  async register(signal: AbortSignal): Promise<Registration> {
    const kv = this.#kv;
    const prefix = `${OPEN_SPAN.start}${kv.nodeId}/` as Key;
    if (this.#idCount++ % IDS_PER_SWEEP.value === 0)
      void this.#tryRun((txn) => this.#openIn(txn, prefixSpan(prefix)));
    const key =
      this.#free.length > SPARE_KEYS.value
        ? must(this.#free.shift())
        : (`${prefix}${kv.uniqueInt().toString(36)}${ROW_END}` as Key);
    this.#held.add(key);
    try {
      let ts = await this.#write(key, signal);
      while (isAligned(ts)) {
        await kv.advanceClock(addMs(ts, 1));
        ts = await this.#write(key, signal);
      }
      return { key, ts };
    } catch (error) {
      // If the row exists after all, a reader removes it. The client's own transaction has certainly not committed.
      this.#held.delete(key);
      if (!(error instanceof KvError) || !(error.ambiguous || error.code === 'conflict'))
        throw error;
      throw new LeaderChange('the transaction id could not be registered');
    }
  }

  async #write(key: Key, signal: AbortSignal): Promise<Timestamp> {
    const txn = this.#kv.begin({ txnMaxBytes: TXN_BYTES, signal });
    try {
      await txn.put(key, Uint8Array.of(0), undefined);
      return await txn.commit();
    } finally {
      txn.rollback();
    }
  }

  /** Makes the commit of `txn` delete the registration, and conflict with its abort. */
  async endWith(txn: SessionTxn, { key, ts }: Registration): Promise<void> {
    // An older snapshot cannot see the registration. It precedes any abort, so validation finds the abort record.
    const isOpen =
      isBroken('XID-1') ||
      ((await txn.takeSnapshot()) < ts
        ? (await txn.get(abortKey(ts), undefined)) === undefined
        : (await txn.get(key, undefined)) !== undefined);
    if (!isOpen)
      throw new LeaderChange('the transaction was aborted while its node was unreachable');
    await txn.delete(key, undefined);
  }

  noteDeleted({ key }: Registration): void {
    if (this.#held.delete(key)) this.#free.push(key);
  }

  /**
   * Ends one of this node's ids in a separate transaction, unless it has ended already. If that fails, a reader aborts
   * it later. `committed` is only for a transaction without writes.
   */
  async end(registration: Registration, outcome: Outcome): Promise<void> {
    if (await this.#tryEnd(registration, outcome)) this.noteDeleted(registration);
    else this.#held.delete(registration.key);
  }

  #tryEnd({ key, ts }: Registration, outcome: Outcome): Promise<boolean> {
    return this.#tryRun(async (txn) => {
      const [row] = await txn.getVersions([key], undefined);
      if (row?.ts !== ts) return;
      await txn.delete(key, undefined);
      if (outcome === 'committed') return;
      await txn.put(abortKey(ts), Uint8Array.of(0), undefined);
      if (this.#abortCount++ % ABORTS_PER_PURGE.value === 0) await purgeAbortRecords(txn);
    });
  }

  async #tryRun(work: (txn: SessionTxn) => Promise<unknown>): Promise<boolean> {
    const options = {
      txnMaxBytes: TXN_BYTES,
      signal: this.#background,
      retry: 'conflict',
    } as const;
    try {
      await runTransaction(this.#kv, options, work);
      return true;
    } catch (error) {
      if (error instanceof KvError) return false;
      throw error;
    }
  }

  /** Returns the ids in progress at `asOf`, in ascending order. The read is in no read set, so it causes no conflict. */
  openAt(asOf: Timestamp, signal: AbortSignal): Promise<bigint[]> {
    return runTransaction(this.#kv, { txnMaxBytes: 0, signal, asOf, retry: 'never' }, (txn) =>
      this.#openIn(txn),
    );
  }

  /** Returns true only if no id was assigned or ended between the two snapshots. */
  isUnchanged(from: Timestamp, to: Timestamp): Promise<boolean> {
    return this.#kv.isUnchanged([OPEN_SPAN], from, to, this.#background);
  }

  /** Returns null for an id that is too old, or that this registry cannot have assigned. */
  statusOf(id: bigint, signal: AbortSignal): Promise<string | null> {
    return runTransaction(this.#kv, { txnMaxBytes: 0, signal, retry: 'never' }, async (txn) => {
      const [ts, now] = [timestampOfId(id), await txn.takeSnapshot()];
      if (ts > now)
        throw new SqlError(
          SQLSTATE.INVALID_PARAMETER_VALUE,
          `transaction ID ${id} is in the future`,
        );
      if ((await this.#openIn(txn)).includes(id)) return 'in progress';
      if (id !== idAt(ts) || isAligned(ts) || ts < addMs(now, -STATUS_MS)) return null;
      return (await txn.get(abortKey(ts), undefined)) === undefined ? 'committed' : 'aborted';
    });
  }

  async #openIn(txn: KvTxn, span: Span = OPEN_SPAN): Promise<bigint[]> {
    const keys = await firstKeysIn(txn, span, Infinity);
    const rows = keys.length === 0 ? [] : await txn.getVersions(keys, undefined);
    const open = keys.map((key, i) => ({ key, ts: must(rows[i]?.ts) })).sort((a, b) => a.ts - b.ts);
    for (const node of new Set(open.map(nodeOf))) {
      if (!this.#checkedNodes.has(node))
        void this.#abortAbandoned(
          node,
          open.filter((each) => nodeOf(each) === node),
        );
    }
    return open.map(({ ts }) => idAt(ts));
  }

  async #abortAbandoned(node: NodeId, open: readonly Registration[]): Promise<void> {
    const { peers, nodeId } = this.#kv;
    this.#checkedNodes.add(node);
    let reply: Iterable<Key> | undefined;
    for (let asked = 0; reply === undefined && asked < UNANSWERED_MAX; asked++) {
      await new Promise<void>((resolve) => this.#env.scheduler.after(CHECK_MS, resolve));
      reply =
        node === nodeId ? this.#held : await peers.askPeer(node, QUESTIONS.openTransactions, {});
    }
    const held = new Set(reply);
    for (const each of open)
      if (!held.has(each.key) && !(await this.#tryEnd(each, 'aborted'))) break;
    this.#checkedNodes.delete(node);
  }
}

function nodeOf({ key }: Registration): NodeId {
  return Number.parseInt(key.slice(OPEN_SPAN.start.length), 10) as NodeId;
}

function abortKey(ts: Timestamp): Key {
  return (ABORTED_SPAN.start + encodeId(ts) + ROW_END) as Key;
}

async function purgeAbortRecords(txn: SessionTxn): Promise<void> {
  const end = abortKey(addMs(await txn.takeSnapshot(), -STATUS_MS));
  for (const key of await firstKeysIn(txn, { start: ABORTED_SPAN.start, end }, PURGED_MAX.value))
    await txn.delete(key, undefined);
}
