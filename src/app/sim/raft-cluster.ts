/**
 * A test harness for one Raft group. The caller is the scheduler, and acts either randomly or from a script. Messages
 * can be lost, duplicated or reordered. Nodes can crash and lose unsynced state. Logs can be compacted, so that lagging
 * peers catch up from the durable log or from a snapshot.
 *
 * RAFT-1, RAFT-4 and RAFT-5 are checked after every step. The caller checks log matching with `checkLogs` and, if it
 * keeps time, leases with `checkLease`.
 */
import { promiseTicksOf } from '../../../cluster/raft/election-clock.ts';
import type { Entry, Message } from '../../../cluster/raft/messages.ts';
import type { Configuration } from '../../../cluster/raft/quorum.ts';
import { RaftNode } from '../../../cluster/raft/raft-node.ts';
import type { RaftOptions } from '../../../cluster/raft/raft-options.ts';
import type { HardState, LogRead, Ready } from '../../../cluster/raft/ready.ts';
import { must } from '../../../base/assert.ts';
import { Counters } from '../../../base/counters.ts';
import type { NodeId } from '../../../base/ids.ts';
import { nodeId } from '../../../base/ids.ts';
import type { Random } from '../../../base/env/env.ts';

interface Checkpoint {
  readonly index: number;
  readonly term: number;
  readonly applied: readonly string[];
}

/** The state of a node that survives a crash. */
interface Disk {
  hardState: HardState;
  checkpoint: Checkpoint;
  /** Entries after the checkpoint. With `readsLog`, some entries before the checkpoint are kept too. */
  entries: Entry[];
}

interface Snapshot extends Checkpoint {
  readonly from: NodeId;
  readonly to: NodeId;
}

export interface Member {
  node: RaftNode;
  readonly disk: Disk;
  readonly unsynced: Ready[];
  /** Applied entries as `term:data`. The entry with log index `i` is at position `i - 1`. */
  applied: string[];
  readonly reads: LogRead[];
  readonly id: NodeId;
}

export interface ClusterOptions {
  readonly size: number;
  /** Number of nodes that are voters in the initial configuration. Defaults to all nodes. */
  readonly voters?: number;
  /** Whether a leader reads entries from its durable log when they are no longer in memory. */
  readonly readsLog?: boolean;
  readonly raft?: Partial<RaftOptions>;
  /** Returns a node's own random source. By default all nodes share the cluster's source. */
  readonly randomOf?: (id: NodeId) => Random;
  /** Returns the data of the entry that a node appends when it becomes leader. Defaults to `noop`. */
  readonly firstEntryOf?: (id: NodeId) => string;
  /** Receives one line of text for each event. */
  readonly trace?: (line: string) => void;
}

export const TICK_MS = 10;
const OPTIONS: RaftOptions = {
  electionTicks: 10,
  heartbeatTicks: 2,
  appendBytesMax: 300,
  inflightMax: 4,
  appendEntriesMax: 8,
  spareDelayMs: 0,
  uncommittedBytesMax: 1 << 20,
  applyBytesMax: 200,
  tailBytesMax: 700,
};

const textOf = (entry: Entry): string =>
  `${entry.term}:${Buffer.from(entry.data).toString('latin1')}`;
const termOf = (text: string): number => Number(text.slice(0, text.indexOf(':')));

/**
 * Encodes a configuration change as entry data. `=124/123/5` means voters 1, 2, 4, outgoing voters 1, 2, 3 and learner
 * 5.
 */
export function encodeConfigChange({ voters, outgoing, learners }: Configuration): string {
  return `=${[voters, outgoing, learners].map((ids) => ids.join('')).join('/')}`;
}

function configurationIn(text: string): Configuration | undefined {
  const [, sets] = text.split('=');
  if (sets === undefined) return undefined;
  const [voters = [], outgoing = [], learners = []] = sets
    .split('/')
    .map((ids) => Array.from(ids, (id) => nodeId(Number(id))));
  return { voters, outgoing, learners };
}

export class RaftCluster {
  readonly members: Member[] = [];
  wire: Message[] = [];
  snapshots: Snapshot[] = [];
  readonly cut = new Set<string>();
  now = 0;
  /** Event counts, which let a test confirm that a run has exercised the rare paths. */
  readonly seen = {
    snapshots: 0,
    reads: 0,
    transfers: 0,
    leases: 0,
    leaders: 0,
    applied: 0,
    changes: 0,
  };
  readonly #random: Random;
  readonly #ids: readonly NodeId[];
  readonly #first: Configuration;
  readonly #readsLog: boolean;
  readonly #options: RaftOptions;
  readonly #trace: ClusterOptions['trace'];
  readonly #randomOf: (id: NodeId) => Random;
  readonly #firstEntryOf: (id: NodeId) => string;
  /** History for the safety checks: the leader of each term, and the entry that any node has applied at each index. */
  readonly #leaders = new Map<number, NodeId>();
  readonly #applied: string[] = [];

  constructor(options: ClusterOptions, random: Random) {
    this.#random = random;
    this.#readsLog = options.readsLog ?? false;
    this.#options = { ...OPTIONS, ...options.raft };
    this.#randomOf = options.randomOf ?? ((): Random => random);
    this.#firstEntryOf = options.firstEntryOf ?? ((): string => 'noop');
    this.#trace = options.trace;
    this.#ids = Array.from({ length: options.size }, (_, i) => nodeId(i + 1));
    this.#first = { voters: this.#ids.slice(0, options.voters), outgoing: [], learners: [] };
    for (const id of this.#ids) {
      const checkpoint = { index: 0, term: 0, applied: [] };
      const disk: Disk = { hardState: { term: 0, vote: 0 }, checkpoint, entries: [] };
      const node = this.#boot(id, disk);
      this.members.push({ id, disk, node, unsynced: [], applied: [], reads: [] });
    }
  }

  at(id: number): Member {
    return must(this.members[id - 1]);
  }

  leader(): Member | undefined {
    const leaders = this.members.filter((member) => member.node.isLeader);
    return leaders.sort((a, b) => b.node.term - a.node.term)[0];
  }

  #boot(id: NodeId, disk: Disk): RaftNode {
    const { checkpoint } = disk;
    const logFirst = disk.entries[0]?.index ?? checkpoint.index + 1;
    return new RaftNode(
      {
        self: id,
        configuration:
          checkpoint.applied.flatMap((text) => configurationIn(text) ?? []).at(-1) ?? this.#first,
        configurationIn: (data) => configurationIn(Buffer.from(data).toString('latin1')),
        hardState: disk.hardState,
        applied: checkpoint,
        entries: disk.entries.filter(({ index }) => index > checkpoint.index),
        ...(this.#readsLog ? { logFirst } : {}),
        noopData: () => Buffer.from(this.#firstEntryOf(id)),
        random: this.#randomOf(id),
        counters: new Counters(),
      },
      this.#options,
    );
  }

  /* ---------- time ---------- */

  advance(): void {
    this.now += TICK_MS;
    for (const { node } of this.members) node.setNow(this.now);
  }

  tick(id: number): void {
    this.at(id).node.tick();
    this.collect(id);
  }

  /* ---------- one node ---------- */

  propose(id: number, data: string): boolean {
    const taken = this.at(id).node.propose(Buffer.from(data, 'latin1')) !== undefined;
    this.collect(id);
    return taken;
  }

  /** Processes the node's pending `Ready` batches. The parts that must be durable first are queued until `sync`. */
  collect(id: number): void {
    const member = this.at(id);
    while (member.node.hasReady()) {
      const ready = member.node.ready();
      this.#traceReady(id, ready);
      this.#post(ready.messages);
      member.unsynced.push(ready);
      member.reads.push(...ready.logReads);
      for (const to of ready.snapshotsFor) {
        const [index, applied] = [member.applied.length, [...member.applied]];
        this.snapshots.push({
          from: member.id,
          to,
          index,
          term: termOf(must(applied.at(-1))),
          applied,
        });
      }
      for (const entry of ready.committed) {
        this.#trace?.(`${id} applies ${formatEntry(entry)}`);
        this.#checkApplied(entry);
        member.applied.push(textOf(entry));
        member.node.applied(entry.index);
      }
    }
    this.#checkLeader(member);
  }

  /** Makes the node's oldest unsynced `Ready` batch durable, and sends the messages that were waiting for it. */
  sync(id: number): void {
    const member = this.at(id);
    const ready = member.unsynced.shift();
    if (ready === undefined) return;
    const { disk } = member;
    this.#traceSync(id, ready);
    if (ready.hardState !== undefined) disk.hardState = ready.hardState;
    const { truncateFrom, entries } = ready;
    if (truncateFrom !== undefined) {
      disk.entries = disk.entries.filter((entry) => entry.index < truncateFrom);
    }
    const next = (disk.entries.at(-1)?.index ?? disk.checkpoint.index) + 1;
    const first = entries[0]?.index ?? next;
    if (first !== next)
      throw new Error(`cannot append entry ${first}: the next log index is ${next}`);
    disk.entries.push(...entries);
    this.#post(ready.afterPersist);
    const last = ready.entries.at(-1);
    if (last !== undefined) member.node.persisted(last);
    this.collect(id);
  }

  /** Completes the node's oldest pending read of its durable log. */
  read(id: number): void {
    const { reads, disk, node } = this.at(id);
    const read = reads.shift();
    if (read === undefined) return;
    const asked = disk.entries.filter(({ index }) => index >= read.from && index < read.to);
    const entries = asked.slice(0, 4);
    node.entriesRead(read, entries[0]?.index === read.from ? entries : []);
    this.seen.reads++;
    this.collect(id);
  }

  /**
   * Checkpoints all entries that are applied and durable, and removes them from the log. With `readsLog`, the last
   * `keepCount` of them stay in the log.
   */
  compact(id: number, keepCount: number): void {
    const { node, disk, applied } = this.at(id);
    const index = Math.min(applied.length, node.status().persistedIndex);
    if (index <= disk.checkpoint.index) return;
    const term = termOf(must(applied[index - 1]));
    disk.checkpoint = { index, term, applied: applied.slice(0, index) };
    const kept = this.#readsLog ? index - keepCount : index;
    disk.entries = disk.entries.filter((entry) => entry.index > kept);
    node.compact(kept);
  }

  crash(id: number): void {
    const member = this.at(id);
    member.unsynced.length = 0;
    member.reads.length = 0;
    member.applied = [...member.disk.checkpoint.applied];
    member.disk.entries = [...member.disk.entries];
    member.node = this.#boot(member.id, member.disk);
    member.node.setNow(this.now);
  }

  /** Restarts a node with a durable log that has one entry for each of `terms`. */
  restartWith(id: number, terms: readonly number[]): void {
    const { disk } = this.at(id);
    disk.hardState = { term: terms.at(-1) ?? 0, vote: 0 };
    disk.entries = terms.map((term, i): Entry => {
      return { index: i + 1, term, data: Buffer.from(`${term}.${i + 1}`) };
    });
    this.crash(id);
  }

  /** Delivers a snapshot, or drops it if `isLost` is set. The sender learns the result immediately. */
  install(snapshot: Snapshot, isLost: boolean): void {
    const { from, to, index, term, applied } = snapshot;
    const member = this.at(to);
    const isStale = index <= member.applied.length;
    if (!isLost && !isStale) {
      const { disk, node } = member;
      const continues = node.termAt(index) === term;
      const entries = continues ? [...node.entriesAfter(index)] : [];
      disk.hardState = node.hardState;
      disk.checkpoint = { index, term, applied };
      disk.entries = entries;
      this.crash(to);
      this.seen.snapshots++;
      this.#trace?.(`${to} installs a snapshot up to ${index}@${term} from ${from}`);
      this.collect(to);
    }
    this.at(from).node.reportSnapshot(to, isLost ? undefined : index);
    this.collect(from);
  }

  /* ---------- the network ---------- */

  deliver(index: number, isKept = false): void {
    const [message] = isKept ? [this.wire[index]] : this.wire.splice(index, 1);
    if (message === undefined) return;
    if (this.cut.size > 0 && this.cut.has(`${message.from}>${message.to}`)) {
      this.#trace?.(formatMessage(message, '-x'));
      return;
    }
    this.#trace?.(formatMessage(message, '->'));
    if (message.kind === 'timeoutNow') this.seen.transfers++;
    this.at(message.to).node.step(message);
    this.collect(message.to);
  }

  isolate(id: number): void {
    for (const other of this.#ids) {
      this.cut.add(`${id}>${other}`);
      this.cut.add(`${other}>${id}`);
    }
  }

  cutPair(a: number, b: number, isOneWay: boolean): void {
    this.cut.add(`${a}>${b}`);
    if (!isOneWay) this.cut.add(`${b}>${a}`);
  }

  /** Runs `rounds` rounds. Each round ticks every node, then delivers all messages and syncs all disks. */
  settle(rounds = 40): void {
    for (let round = 0; round < rounds; round++) {
      this.advance();
      for (const { id } of this.members) this.tick(id);
      this.flush();
    }
  }

  flush(): void {
    for (let i = 0; i < 5000; i++) {
      for (const { id, unsynced, reads } of this.members) {
        while (unsynced.length > 0) this.sync(id);
        while (reads.length > 0) this.read(id);
      }
      const snapshot = this.snapshots.shift();
      if (snapshot !== undefined) this.install(snapshot, false);
      else if (this.wire.length > 0) this.deliver(0);
      else return;
    }
  }

  #post(messages: readonly Message[]): void {
    this.wire.push(...messages);
    if (this.wire.length > 200) this.wire.splice(0, this.wire.length - 200);
  }

  #traceReady(id: number, { softState, logReads, snapshotsFor }: Ready): void {
    if (softState !== undefined) {
      const { role, term, leader } = softState;
      const whose = role === 'follower' ? leaderSuffix(leader) : '';
      this.#trace?.(`${id} is ${role}${whose}, term ${term}`);
    }
    for (const { peer, from } of logReads)
      this.#trace?.(`${id} reads its log from ${from} for ${peer}`);
    for (const peer of snapshotsFor) this.#trace?.(`${id} starts a snapshot for ${peer}`);
  }

  #traceSync(id: number, { hardState, truncateFrom, entries }: Ready): void {
    if (this.#trace === undefined) return;
    const parts: string[] = [];
    if (hardState !== undefined) parts.push(`term ${hardState.term} vote ${hardState.vote}`);
    if (truncateFrom !== undefined) parts.push(`truncation from ${truncateFrom}`);
    if (entries.length > 0) parts.push(entries.map(formatEntry).join(' '));
    if (parts.length > 0) this.#trace(`${id} syncs ${parts.join(', ')}`);
  }

  /* ---------- checks ---------- */

  #checkLeader({ node, id }: Member): void {
    if (!node.isLeader || this.#leaders.get(node.term) === id) return;
    const known = this.#leaders.get(node.term);
    if (known !== undefined)
      throw new Error(`RAFT-1: nodes ${known} and ${id} are both leaders of term ${node.term}`);
    this.#leaders.set(node.term, id);
    this.seen.leaders++;
    this.#applied.forEach((text, index) => {
      const term = index < node.firstIndex ? termOf(text) : node.termAt(index);
      if (term !== termOf(text))
        throw new Error(`RAFT-4: leader ${id} lacks the applied entry ${text} at index ${index}`);
    });
  }

  #checkApplied(entry: Entry): void {
    const value = textOf(entry);
    const known = this.#applied[entry.index];
    if (known !== undefined && known !== value) {
      throw new Error(
        `RAFT-5: different entries ${known} and ${value} were applied at index ${entry.index}`,
      );
    }
    if (known === undefined) this.seen.applied++;
    if (known === undefined && value.includes('=')) this.seen.changes++;
    this.#applied[entry.index] = value;
  }

  /**
   * Checks log matching (RAFT-3) on two random nodes: logs with the same term at an index are identical up to that
   * index.
   */
  checkLogs(): void {
    const [a, b] = [this.#random.int(1, this.#ids.length), this.#random.int(1, this.#ids.length)];
    const [left, right] = [this.at(a).node, this.at(b).node];
    const first = Math.max(left.firstIndex, right.firstIndex);
    const mine = left.entriesAfter(first - 1);
    const other = right.entriesAfter(first - 1);
    let agrees = false;
    for (let i = Math.min(mine.length, other.length) - 1; i >= 0; i--) {
      const [one, two] = [must(mine[i]), must(other[i])];
      agrees ||= one.term === two.term;
      if (agrees && textOf(one) !== textOf(two)) {
        throw new Error(`RAFT-3: the logs of nodes ${a} and ${b} differ at index ${first + i}`);
      }
    }
  }

  /** Checks that no node leads a later term while an older leader still has a valid lease. */
  checkLease(): void {
    const newest = this.leader()?.node.term ?? 0;
    const leaseMs = promiseTicksOf(this.#options.electionTicks) * TICK_MS;
    for (const { node, id } of this.members) {
      if (!node.isLeader || node.hasSentTimeoutNow) continue;
      if (this.now - node.leaseQuorumSentAt() > leaseMs) continue;
      this.seen.leases++;
      if (node.term < newest)
        throw new Error(
          `LEASE: node ${id} still holds a lease from term ${node.term}, but a later term has a leader`,
        );
    }
  }
}

export function formatEntry(entry: Entry): string {
  return `${entry.index}@${entry.term}(${Buffer.from(entry.data).toString('latin1')})`;
}

/** Formats a message as `from -> to kind term details`. An entry is written as `index@term(data)`. */
export function formatMessage(message: Message, arrow: string): string {
  const head = `${message.from} ${arrow} ${message.to} ${message.kind} t${message.term}`;
  switch (message.kind) {
    case 'vote':
    case 'prevote':
      return `${head} last ${message.lastIndex}@${message.lastTerm}${message.isForced ? ' forced' : ''}`;
    case 'voteReply':
    case 'prevoteReply':
      return `${head} ${message.isGranted ? 'granted' : 'refused'}`;
    case 'append': {
      const entries = message.entries.map(formatEntry).join(' ') || 'nothing';
      const after = `${message.prevIndex}@${message.prevTerm}`;
      return `${head} after ${after}: ${entries}, commit ${message.commit}`;
    }
    case 'appendReply':
      return message.isOk
        ? `${head} ok ${message.index}`
        : `${head} refused ${message.index}, try ${message.hintIndex}@${message.hintTerm}`;
    case 'heartbeat':
      return `${head} commit ${message.commit}`;
    case 'heartbeatReply':
    case 'timeoutNow':
      return head;
  }
}

/** Formats the words that follow "follower" in a trace. */
export function leaderSuffix(leader: number | undefined): string {
  return leader === undefined ? ' with no leader' : ` of ${leader}`;
}
