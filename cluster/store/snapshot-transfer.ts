/**
 * Sends and receives Raft snapshots, for peers that cannot catch up from the log. A snapshot consists of the range's
 * state, the staged parts of large transactions, and the range's versions in chunks.
 *
 * A node sends one snapshot at a time to each peer (`snapshot-queues.ts`) and receives one at a time. Each chunk is
 * sent only after the previous one is durable at the receiver, which provides backpressure. Sending is limited to
 * `BYTES_PER_MS` per node. After a broken connection, a transfer resumes at the current chunk. After a restart it
 * starts over, because progress is not persisted.
 *
 * RANGE-2: a node accepts no snapshot while it has a split that is not in a checkpoint. It also rejects a snapshot that
 * overlaps another local replica, until that replica has applied its split.
 *
 * The receiver durably marks the range before it replaces any data. If a restart finds the marker, the replica keeps
 * its term, vote and log, because elections depend on them. It applies nothing, does not campaign, and requests a new
 * snapshot.
 *
 * When a transfer is abandoned, the receiver immediately deletes the staged writes and the rows outside its own
 * replicas. The next snapshot, or the removal of the replica, clears the rest.
 */
import type { DiskMonitor } from '../space/disk-monitor.ts';
import { BulkPacer } from '../../base/bulk-pacer.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import { rangeId } from '../../base/ids.ts';
import { allEnded } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Key } from '../../base/span.ts';
import { spanContains, spansOverlap } from '../../base/span.ts';
import type { Env } from '../../base/env/env.ts';
import { decodeVersions, encodeVersions } from '../../storage/codec/version-codec.ts';
import type { Installation } from '../../storage/mvcc/mvcc-types.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { replicaNodesOf } from '../protocol/range-descriptor.ts';
import { RangeState, stagedNames } from '../replica/range-state.ts';
import type { Transport } from '../transport/transport.ts';
import { TransportError } from '../transport/transport.ts';
import { installingBlob, stateBlob } from './local-blobs.ts';
import type { RaftGroup } from './raft-group.ts';
import { SnapshotQueues } from './snapshot-queues.ts';
import type { Store } from './store.ts';
import type {
  SnapshotAddress,
  SnapshotAnswer,
  SnapshotBegin,
  SnapshotChunk,
  SnapshotRequest,
  SnapshotStaged,
} from '../protocol/bodies/snapshots.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { PeerCall } from '../transport/peer-message.ts';

export interface SnapshotPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly transport: Transport;
  readonly mvcc: Mvcc;
  readonly store: () => Store;
  /** Returns true if the disk has space for another replica. */
  readonly hasDiskSpace: () => boolean;
  /** A full disk has no room even for a replica that it already has. */
  readonly disk: Pick<DiskMonitor, 'isFull' | 'tryTakeSnapshot'>;
}

/**
 * Rate limit of 32 MiB per second. The sender does not pause while it is less than `PAUSE_MIN_MS` ahead of that rate.
 */
const BYTES_PER_MS = (32 << 20) / 1000;
const PAUSE_MIN_MS = 20;
/** How long a chunk is retried after transport errors. */
const RESUME_MS = 25_000;
const RESUME_PAUSE_MS = 250;
/** Pause before retrying a transfer that failed, or that was rejected after waiting in the queue. */
const RETRY_MS = 500;
/** After this long without a message from the current sender, the receiver accepts a transfer from another node. */
const STALE_MS = 10_000;

interface Receiving {
  readonly from: NodeId;
  readonly group: RaftGroup;
  readonly state: RangeState;
  readonly bytes: Uint8Array;
  readonly transfer: number;
  readonly installation: Promise<Installation>;
  nextChunk: number;
  heardMs: number;
}

export class SnapshotTransfer {
  readonly #env: Env;
  readonly #transport: Transport;
  readonly #mvcc: Mvcc;
  readonly #store: () => Store;
  readonly #ports: SnapshotPorts;
  readonly #queues = new SnapshotQueues();
  /** Rate limiter state: the time at which the bytes sent so far would have been sent at `BYTES_PER_MS`. */
  #throttledUntilMs = 0;
  #receiving: Receiving | undefined;
  /**
   * True while the last step of an install is being written. No other install may start, because it would delete data
   * from a replica that is about to count as complete.
   */
  #isFinishing = false;

  constructor(ports: SnapshotPorts) {
    this.#ports = ports;
    this.#env = ports.env;
    this.#transport = ports.transport;
    this.#mvcc = ports.mvcc;
    this.#store = ports.store;
    const { transport } = ports;
    transport.register(MESSAGES.snapshotBegin, (body, { from }) => this.#onBegin(from, body));
    transport.register(MESSAGES.snapshotChunk, (body, { from }) => this.#onChunk(from, body));
    transport.register(MESSAGES.snapshotStaged, (body, { from }) => this.#onStaged(from, body));
    transport.register(MESSAGES.snapshotEnd, (body, { from }) => this.#onEnd(from, body));
    transport.register(MESSAGES.snapshotRequest, ({ rangeId: range, committed }, { from }) => {
      const group = this.#store().group(rangeId(range));
      if (committed !== undefined) group?.learnCommitted(committed);
      group?.sendSnapshotTo(from);
    });
  }

  /** Asks a peer for a snapshot of a range whose data this node lacks. */
  request(range: RangeId, peer: NodeId): void {
    const state = this.#store().group(range)?.state;
    const body: SnapshotRequest =
      state === undefined
        ? { rangeId: range }
        : { rangeId: range, committed: { index: state.appliedIndex, term: state.appliedTerm } };
    this.#transport.cast(peer, MESSAGES.snapshotRequest, body);
  }

  /** Returns true if a snapshot for the peer is queued or being sent. */
  isSendingTo(peer: NodeId): boolean {
    return !this.#queues.isEmpty(peer);
  }

  /**
   * Sends a snapshot of the range. Resolves to the log index that the peer has reached, or undefined if the transfer
   * failed.
   */
  async send(group: RaftGroup, to: NodeId): Promise<number | undefined> {
    const hasToWait = this.isSendingTo(to);
    const index = await this.#queues.add(to, group.rangeId, () => this.#sendQueued(group, to));
    if (index === undefined && hasToWait) await this.#env.scheduler.sleep(RETRY_MS);
    return index;
  }

  async #sendQueued(group: RaftGroup, to: NodeId): Promise<number | undefined> {
    if (!group.maySendSnapshot) return undefined;
    try {
      return await this.#sendRange(group, to);
    } catch (error) {
      const range = group.rangeId;
      this.#env.log.warn({ range, to, error: String(error) }, 'snapshot: sending failed');
      await this.#env.scheduler.sleep(RETRY_MS);
      return undefined;
    }
  }

  async #sendRange(group: RaftGroup, to: NodeId): Promise<number | undefined> {
    const range = group.rangeId;
    // Capture the state and open the version stream in one synchronous step. Newer versions in the stream are harmless,
    // because the receiver writes them again when it applies their entries.
    const state = group.state.encode();
    const staged = stagedNames(group.state);
    const { generation } = group.state.descriptor;
    const { installs } = group.replica;
    const stream = this.#mvcc.versions(group.state.descriptor);
    const call = async <Body>(
      message: PeerCall<Body, SnapshotAnswer>,
      body: NoInfer<Body>,
    ): Promise<number> => (await this.#transport.call(to, message, body)).index;
    const brokenOff = (why: string): number | undefined => {
      this.#env.log.warn(
        { range, to, why },
        'snapshot: sending was interrupted; the transfer will restart',
      );
      return undefined;
    };
    try {
      // RANGE-6: the snapshot tells the receiver that the range was split, but nothing about the right half. Checkpoint
      // new right halves first.
      const isRecorded = isBroken('RANGE-6') || (await this.#store().checkpoints.recordNewRanges());
      if (!isRecorded) return undefined;
      const transfer = this.#env.random.int(1, 2 ** 31);
      const address = { rangeId: range, transfer };
      const begun = await call(MESSAGES.snapshotBegin, { ...address, state });
      if (begun !== CONTINUE) return begun === 0 ? undefined : begun;
      this.#env.log.info({ range, to }, 'snapshot: sending');
      // Send the staged parts first. They are deleted when their transaction ends, and then the captured state can no
      // longer be sent.
      for (const name of staged) {
        const chunk = this.#mvcc.staged(name);
        if (chunk === undefined) return brokenOff('a large transaction ended during the transfer');
        if ((await call(MESSAGES.snapshotStaged, { ...address, name, chunk })) !== CONTINUE)
          return brokenOff(FORGOTTEN);
      }
      const pacer = new BulkPacer(this.#env);
      let number = 0;
      for (let batch = await stream.next(); batch !== undefined;) {
        const versions = encodeVersions(batch);
        const chunk = { ...address, number: number++, versions };
        // The next chunk is read while the receiver stores this one.
        const [answer, next] = await allEnded([
          this.#resumed(() => call(MESSAGES.snapshotChunk, chunk)),
          stream.next(),
        ]);
        if (answer !== CONTINUE) return brokenOff(FORGOTTEN);
        batch = next;
        await Promise.all([pacer.pause(), this.#throttle(versions.length)]);
      }
      // The stream may have missed rows if this replica was replaced or removed, or if a half was split off and
      // removed.
      const isSame =
        group.replica.installs === installs && group.state.descriptor.generation === generation;
      if (!isSame) return brokenOff('the range changed on the sender');
      const index = await call(MESSAGES.snapshotEnd, address);
      if (index === 0) return brokenOff(FORGOTTEN);
      this.#env.log.info({ range, to, index }, 'snapshot: installed');
      return index;
    } finally {
      await stream.close();
    }
  }

  async #resumed(send: () => Promise<number>): Promise<number> {
    const { clock, scheduler } = this.#env;
    const deadlineMs = clock.monotonicMs() + RESUME_MS;
    for (;;) {
      try {
        return await send();
      } catch (error) {
        if (!(error instanceof TransportError) || clock.monotonicMs() > deadlineMs) throw error;
        reached('snapshot: a chunk was sent again');
        await scheduler.sleep(RESUME_PAUSE_MS);
      }
    }
  }

  async #throttle(bytes: number): Promise<void> {
    const now = this.#env.clock.monotonicMs();
    this.#throttledUntilMs =
      Math.max(this.#throttledUntilMs, now - PAUSE_MIN_MS) + bytes / BYTES_PER_MS;
    if (this.#throttledUntilMs - now >= PAUSE_MIN_MS)
      await this.#env.scheduler.sleep(this.#throttledUntilMs - now);
  }

  /* ---------- the receiver ---------- */

  /**
   * Returns true if this node can accept a replica with this descriptor now. Also discards local replicas that the
   * descriptor shows to be merged away.
   */
  #admits(descriptor: RangeDescriptor): boolean {
    const { self, hasDiskSpace: hasRoom, env } = this.#ports;
    const store = this.#store();
    if (!replicaNodesOf(descriptor).includes(self)) return false;
    const own = store.group(descriptor.rangeId);
    if (own?.isRetired === true) return false;
    if (store.departures.isOutdated(descriptor)) {
      reached('snapshot: older than a tombstone');
      return false;
    }
    const others = [...store.groups()].filter(
      (group) => group !== own && spansOverlap(group.state.descriptor, descriptor),
    );
    for (const group of others) {
      // A range's start key never changes. If a newer range now contains that key, the local range was merged away.
      const { start, generation } = group.state.descriptor;
      const isMerged = spanContains(descriptor, start) && descriptor.generation > generation;
      if (isMerged) store.discard(group, descriptor);
    }
    if (others.length > 0) return false;
    // A voter that has missed its range's split needs no more room than it would have had with the split.
    if (own !== undefined || descriptor.replicas.includes(self) || hasRoom()) return true;
    env.log.warn(
      { range: descriptor.rangeId },
      'snapshot: refused because the disk is nearly full',
    );
    return false;
  }

  async #onBegin(from: NodeId, body: SnapshotBegin): Promise<SnapshotAnswer> {
    if (this.#isFinishing || !this.#ports.disk.tryTakeSnapshot()) return REFUSED;
    const store = this.#store();
    const state = RangeState.decode(body.state);
    const now = this.#env.clock.monotonicMs();
    if (this.#receiving !== undefined) {
      if (this.#receiving.from === from && this.#receiving.transfer === body.transfer) {
        await this.#receiving.installation;
        return { index: CONTINUE };
      }
      const isLive = this.#receiving.group.data.isInstalling && this.#receiving.from !== from;
      if (isLive && now - this.#receiving.heardMs < STALE_MS) return REFUSED;
      // The current sender is starting over, or another sender is replacing a stale transfer. The `installing` marker
      // stays, and the replica remains paused.
      this.#giveUp(this.#receiving);
    }
    if (!this.#admits(state.descriptor)) return REFUSED;
    const group = store.group(state.rangeId) ?? store.addEmpty(state.descriptor);
    // If the local log has the snapshot's last entry, the replica can catch up from it. That is safer than deleting its
    // data for a transfer that could fail.
    const applied = { index: state.appliedIndex, term: state.appliedTerm };
    group.learnCommitted(applied);
    store.unappliedSplits.learnFrom(group, applied);
    const { commitIndex } = group.raft;
    const isBehind = group.data.needsSnapshot || state.appliedIndex > commitIndex;
    if (!isBehind && !group.data.isInstalling) return { index: commitIndex };
    if (group.applier.isApplying || !group.mayInstall(state.appliedIndex)) return REFUSED;
    if (!store.unappliedSplits.mayDiscardRows(group, state.descriptor)) return REFUSED;
    if (store.checkpoints.hasUnrecorded) {
      reached('snapshot: refused until a checkpoint records a split or merge');
      store.checkpoints.schedule();
      return REFUSED;
    }
    store.saveLog(group);
    group.beginInstall(() => this.#giveUp(receiving));
    // Also delete the keys that the range has lost through a split, because this node may never get a replica of the
    // other half.
    const before = group.state.descriptor;
    const widest = state.descriptor.end >= before.end ? state.descriptor : before;
    const mark = installingBlob(state.rangeId, widest);
    const installation = this.#mvcc.install(state.rangeId, widest, [mark]);
    const bytes = Buffer.from(body.state);
    const { transfer } = body;
    const receiving: Receiving = {
      from,
      transfer,
      group,
      state,
      bytes,
      installation,
      nextChunk: 0,
      heardMs: now,
    };
    this.#receiving = receiving;
    await installation;
    return { index: CONTINUE };
  }

  #giveUp(receiving: Receiving): void {
    if (this.#receiving !== receiving) return;
    this.#receiving = undefined;
    const { from, state } = receiving;
    this.#env.log.warn(
      { range: state.rangeId, from },
      'snapshot: receiving was interrupted; the transfer will restart',
    );
    this.#store().dropReceived(state.descriptor);
  }

  async #onChunk(from: NodeId, body: SnapshotChunk): Promise<SnapshotAnswer> {
    const receiving = this.#receivingOf(from, body);
    if (receiving === undefined || this.#ports.disk.isFull) return REFUSED;
    if (body.number < receiving.nextChunk) return { index: CONTINUE };
    if (body.number > receiving.nextChunk) return REFUSED;
    receiving.nextChunk++;
    const versions = decodeVersions(body.versions);
    const newest = versions.reduce((ts, version) => (version.ts > ts ? version.ts : ts), 0);
    this.#store().forwardClock(newest);
    receiving.group.data.noteInstallProgress();
    const installation = await receiving.installation;
    await installation.write(versions);
    receiving.heardMs = this.#env.clock.monotonicMs();
    return { index: CONTINUE };
  }

  async #onStaged(from: NodeId, body: SnapshotStaged): Promise<SnapshotAnswer> {
    const receiving = this.#receivingOf(from, body);
    if (receiving === undefined || this.#ports.disk.isFull) return REFUSED;
    const chunk = Buffer.from(body.chunk);
    receiving.group.data.noteInstallProgress();
    const installation = await receiving.installation;
    await installation.stage(body.name as Key, chunk);
    receiving.heardMs = this.#env.clock.monotonicMs();
    return { index: CONTINUE };
  }

  async #onEnd(from: NodeId, body: SnapshotAddress): Promise<SnapshotAnswer> {
    const receiving = this.#receivingOf(from, body);
    if (receiving === undefined) return REFUSED;
    const { group, state, bytes } = receiving;
    this.#receiving = undefined;
    this.#isFinishing = true;
    group.data.noteInstallComplete();
    const installation = await receiving.installation;
    const { rangeId: id } = state;
    const local = [stateBlob(id, bytes), installingBlob(id, null)];
    reached('snapshot: installed');
    await installation.finish(local, () => {
      this.#store().forwardClock(Math.max(state.maxTs, state.ceiling));
      group.endInstall(state);
      this.#isFinishing = false;
    });
    this.#env.log.info({ range: id, index: state.appliedIndex }, 'snapshot: received');
    return { index: state.appliedIndex };
  }

  #receivingOf(from: NodeId, body: SnapshotAddress): Receiving | undefined {
    const receiving = this.#receiving;
    if (receiving?.from !== from || receiving.transfer !== body.transfer) return undefined;
    // The install may have timed out, or the replica may have been removed.
    return receiving.group.data.isInstalling && !receiving.group.isRetired ? receiving : undefined;
  }
}

const FORGOTTEN = 'the receiver restarted or abandoned the transfer';
const REFUSED: SnapshotAnswer = { index: 0 };
/** Reply value that tells the sender to continue. It is not a log index. */
const CONTINUE = -1;
