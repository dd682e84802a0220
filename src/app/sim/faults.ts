/**
 * Fault injection for the simulator. Each round heals the previous round's faults and starts new ones, of the kinds
 * selected for the run. Clock offsets are never healed.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Random } from '../../../base/env/env.ts';
import type { RaftGroup } from '../../../cluster/store/raft-group.ts';
import type { DiskCopy, EmbeddedCluster, Machine } from './cluster.ts';
import { SplitElectionDelay } from './split-election-delay.ts';
import type { Reshape } from './reshaper.ts';
import { Reshaper } from './reshaper.ts';
import type { LinkFaults } from './switch.ts';
import { CALM_LINKS } from './switch.ts';
import { ValueFlips } from './value-flips.ts';
import type { SimWorld } from './world.ts';
import type { Fault } from './fault-kinds.ts';
import { FAULTS } from './fault-kinds.ts';
import { drawRaftSettings } from './drawn-settings.ts';

/** Approximate duration of an uncontended `COMMIT`. */
const COMMIT_MS = 4;
/** A busy leader is expected to commit an entry within this time. */
const AHEAD_WITHIN_MS = 500;
/** Approximate times to transfer the leadership of a few ranges, and to elect a replacement for a failed leader. */
const TRANSFER_MS = 300;
const ELECTION_MS = 2500;
const SLOW_STORAGE_MAX_MS = 300;
/**
 * Storage is fast again once the limits of its delays add up to this. With shrunk thresholds, a checkpoint takes
 * thousands of operations, and a shutdown would otherwise wait for minutes.
 */
const SLOW_STORAGE_TOTAL_MS = 10_000;
const CONNECT_MAX_MS = 300;
/** Maximum number of connection resets in a round. They occur within `RESETS_WITHIN_MS` of its start. */
const RESETS_MAX = 6;
const RESETS_WITHIN_MS = 2000;
/** Maximum delay of the first election in a newly split range. The delay is drawn in each round and may outlast it. */
const SPLIT_ELECTION_DELAY_MAX_MS = 5000;

export class FaultInjector {
  readonly #world: SimWorld;
  readonly #cluster: EmbeddedCluster;
  readonly #kinds: readonly Fault[];
  readonly #isStorageSlow: boolean;
  readonly #areConnectionsReset: boolean;
  readonly #hidesTransfers: boolean;
  readonly #freezesMachines: boolean;
  readonly #slowsOutboundLinks: boolean;
  readonly #splitElections: SplitElectionDelay | undefined;
  readonly #split: () => void;
  readonly #reshaper: Reshaper;
  readonly flips: ValueFlips | undefined;
  readonly #onTrace: ((line: string, what: string) => void) | undefined;
  /** Number of the current round. Scheduled faults compare it to cancel themselves once their round is over. */
  #round = 0;
  readonly counts = new Map<Fault, number>();
  /** Human-readable timeline of the injected faults. */
  readonly story: string[] = [];

  /** `options.split` starts a split of some range, without waiting for the result. */
  constructor(
    world: SimWorld,
    cluster: EmbeddedCluster,
    options: {
      readonly kinds: readonly Fault[];
      readonly reshapes: readonly Reshape[];
      /** A separate random stream for newer kinds of faults, so that they do not change what existing seeds produce. */
      readonly ownRandom: Random;
      readonly split: () => void;
      readonly onStory?: ((line: string, what: string) => void) | undefined;
    },
  ) {
    this.#world = world;
    this.#cluster = cluster;
    this.#kinds = options.kinds.filter((kind) => FAULTS.some((each) => each === kind));
    this.#isStorageSlow = options.kinds.includes('slow storage');
    this.#areConnectionsReset = options.kinds.includes('reset connections');
    this.#slowsOutboundLinks = options.kinds.includes('slow outbound links');
    this.#freezesMachines = options.kinds.includes('frozen machine');
    this.#hidesTransfers = options.kinds.includes('hidden transfer');
    if (this.#areConnectionsReset) {
      cluster.net.connectMs = () => world.random.next() ** 2 * CONNECT_MAX_MS;
    }
    // If ranges can merge, corrupt only one at a time. Two damaged ranges could merge into one with two bad replicas.
    const mayMerge = options.reshapes.some((kind) => kind === 'merge' || kind === 'placement');
    const flipping = { random: options.ownRandom, atOnce: mayMerge ? 1 : 2 };
    this.flips = options.kinds.includes('flipped value')
      ? new ValueFlips(cluster, flipping, (what) => this.#note('flipped value', what))
      : undefined;
    this.#splitElections = options.kinds.includes('delayed split election')
      ? new SplitElectionDelay(cluster)
      : undefined;
    this.#split = options.split;
    this.#onTrace = options.onStory;
    this.#reshaper = new Reshaper(cluster, options.reshapes, (what) => this.#trace(what));
  }

  /** Starts the next round: heals the current faults and injects new ones. */
  async next(): Promise<void> {
    await this.heal();
    await this.#reshaper.next();
    if (this.flips !== undefined) await this.flips.next();
    if (this.#isStorageSlow) this.#slowStorage();
    if (this.#splitElections !== undefined) this.#delaySplitElections(this.#splitElections);
    if (this.#hidesTransfers) this.#hideTransfer();
    if (this.#slowsOutboundLinks) this.#delayMessagesFromFastest();
    if (this.#kinds.length > 0) await this.#beginSome();
    if (this.#freezesMachines) this.#freezeLeader();
    if (this.#areConnectionsReset) this.#resetConnections();
  }

  #delaySplitElections(elections: SplitElectionDelay): void {
    const ms = this.#world.random.int(0, SPLIT_ELECTION_DELAY_MAX_MS);
    this.#note(
      'delayed split election',
      `the first election in each newly split range is delayed by ${ms} ms`,
    );
    elections.delayFor(ms);
  }

  async #beginSome(): Promise<void> {
    const { random } = this.#world;
    for (let count = random.int(1, 2); count > 0; count--) {
      const kind = this.#kinds[random.int(0, this.#kinds.length - 1)];
      const running = this.#cluster.alive();
      const victim = running[random.int(0, running.length - 1)];
      if (kind !== undefined && victim !== undefined) await this.#begin(kind, victim);
    }
  }

  /** Restores all links and restarts all nodes, except those that are permanently lost. */
  async heal(): Promise<void> {
    const { net, machines } = this.#cluster;
    this.#cluster.onCommit = undefined;
    this.#round++;
    net.heal();
    net.faults = CALM_LINKS;
    for (const machine of machines) {
      machine.process?.resume();
      machine.clock.wake();
      machine.syncDelayMs = () => this.#world.random.next();
      if (this.#isStorageSlow) machine.storageDelayMs = machine.syncDelayMs;
      // The node's log may have failed without the node noticing yet, so crash it now.
      if (machine.isDoomed && machine.node !== undefined) this.#cluster.crash(machine.id);
      machine.disk.failSyncs = false;
      machine.disk.failWrites = false;
      if (machine.node === undefined && !machine.isLost) await this.#boot(machine);
    }
  }

  async #boot(machine: Machine): Promise<void> {
    if (machine.isRemoved) return;
    const isUp = await this.#cluster.boot(machine.id);
    this.#splitElections?.watchNodes();
    if (!isUp) this.#trace(`node ${machine.id} fails to start because its stored data is corrupt`);
  }

  #note(kind: Fault, what: string): void {
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    this.#trace(what);
  }

  #trace(what: string): void {
    const line = `${(this.#world.nowMs / 1000).toFixed(3)} s: ${what}`;
    this.story.push(line);
    this.#onTrace?.(line, what);
  }

  async #begin(kind: Fault, victim: Machine): Promise<void> {
    const { random } = this.#world;
    const { net, machines } = this.#cluster;
    const { id } = victim;
    const others = machines.filter((machine) => machine !== victim);
    const other = others[random.int(0, others.length - 1)] ?? victim;
    switch (kind) {
      case 'crash':
        this.#note(kind, `node ${id} is killed; its unsynced writes are lost`);
        this.#cluster.crash(id);
        return;
      case 'torn crash':
        this.#note(kind, `node ${id} is killed; only parts of its unsynced writes survive`);
        this.#cluster.crash(id, 0.5);
        return;
      case 'coordinator crash':
        this.#killNextCommitter(kind);
        return;
      case 'rolling restart':
        await this.#restartAll(kind);
        return;
      case 'all down':
        this.#killAll();
        for (const machine of machines) if (!machine.isLost) await this.#boot(machine);
        return;
      case 'isolation':
        this.#note(kind, `node ${id} is partitioned from the cluster`);
        net.isolate(id);
        return;
      case 'one-way cut':
        this.#note(kind, `messages from node ${id} to node ${other.id} are dropped`);
        // Half of the pairs get no relay.
        if (id < other.id) net.breakLink(id, other.id);
        else net.cut(id, other.id);
        return;
      case 'pair cut':
        this.#note(kind, `nodes ${id} and ${other.id} are partitioned from each other`);
        net.breakLink(id, other.id);
        if (id < other.id) net.breakLink(other.id, id);
        else net.cut(other.id, id);
        return;
      case 'lost frames':
        this.#links(kind, { lossRate: 0.02 + random.next() * 0.08 });
        return;
      case 'doubled frames':
        this.#links(kind, { duplicateRate: 0.1 });
        return;
      case 'slow links':
        this.#links(kind, { delayMaxMs: random.int(5, 60) });
        return;
      case 'clogged link':
        this.#note(
          kind,
          `messages from node ${id} to node ${other.id} are delayed by less than a second`,
        );
        net.clog(id, other.id, random.int(50, 800));
        return;
      case 'stuck link':
        this.#note(kind, `messages from node ${id} to node ${other.id} are delayed by seconds`);
        net.clog(id, other.id, random.int(1000, 6000));
        return;
      case 'slow inbound links':
        this.#delayMessagesToSlowest(kind);
        return;
      case 'transfer and isolate':
        this.#transferAndIsolate(victim);
        return;
      case 'suspend and isolate':
        this.#suspendAndIsolate(victim);
        return;
      case 'crash after commit':
        await this.#killLeaderAfterCommit();
        return;
      case 'isolate fast clock':
        await this.#isolateFastClockLeader(victim);
        return;
      case 'lost disk':
      case 'older disk':
        await this.#replaceDisk(kind, victim);
        return;
      default:
        await this.#beginAtNode(kind, victim);
    }
  }

  async #beginAtNode(kind: Fault, victim: Machine): Promise<void> {
    const { random } = this.#world;
    const { id, disk, clock } = victim;
    switch (kind) {
      case 'pause':
        this.#note(kind, `node ${id} is paused`);
        victim.process?.pause();
        return;
      case 'suspension':
        this.#note(kind, `the machine of node ${id} is suspended`);
        victim.process?.pause();
        clock.suspend();
        return;
      case 'clock jump': {
        const jumpMs = (random.next() - 0.5) * 10 ** random.int(2, 6);
        this.#note(kind, `the wall clock of node ${id} jumps by ${jumpMs.toFixed(0)} ms`);
        clock.skewMs += jumpMs;
        return;
      }
      case 'slow disk':
        this.#note(kind, `the disk of node ${id} is slow`);
        victim.syncDelayMs = () => 20 + random.next() * 200;
        return;
      case 'failed sync':
        this.#note(kind, `syncs fail on the disk of node ${id}`);
        victim.isDoomed = true;
        disk.failSyncs = true;
        return;
      case 'full disk':
        this.#note(kind, `the disk of node ${id} is full`);
        victim.isDoomed = true;
        disk.failWrites = true;
        return;
      case 'flipped bit':
      case 'flipped entry':
      case 'lost batch':
        await this.#damage(kind, victim);
        return;
      case 'transfer':
        this.#note(kind, `a leadership transfer to node ${id} is requested for one range`);
        this.#transfer(id);
        return;
      case 'shuffle':
        this.#note(kind, 'a leadership transfer to a random node is requested for every range');
        this.#shuffle();
        return;
      case 'split':
        this.#note(kind, 'a range split is requested');
        this.#split();
        return;
      default:
        return;
    }
  }

  /**
   * Slows down the storage of one random node. With this fault, all other nodes have small storage delays throughout
   * the run.
   */
  #slowStorage(): void {
    const { random } = this.#world;
    const running = this.#cluster.alive();
    const victim = running[random.int(0, running.length - 1)];
    if (victim === undefined) return;
    const maxMs = Math.round(SLOW_STORAGE_MAX_MS ** random.next());
    this.#note(
      'slow storage',
      `each storage operation on node ${victim.id} takes up to ${maxMs} ms`,
    );
    let operations = 0;
    victim.storageDelayMs = () =>
      random.next() * (operations++ * maxMs < SLOW_STORAGE_TOTAL_MS ? maxMs : 1);
    // Force a checkpoint, because requests served from memory would never touch the slow storage.
    const { node, process } = victim;
    process?.run(() => node?.store.checkpoints.schedule());
  }

  #resetConnections(): void {
    const { random } = this.#world;
    const round = this.#round;
    const reset = (): void => {
      const running = this.#cluster.alive();
      if (this.#round !== round || running.length < 2) return;
      const [from] = running.splice(random.int(0, running.length - 1), 1);
      const to = running[random.int(0, running.length - 1)];
      if (from === undefined || to === undefined) return;
      this.#note(
        'reset connections',
        `the connection from node ${from.id} to node ${to.id} is reset`,
      );
      this.#cluster.net.reset(from.id, to.id);
    };
    for (let count = random.int(0, RESETS_MAX); count > 0; count--) {
      this.#world.after(random.next() * RESETS_WITHIN_MS, reset);
    }
  }

  /**
   * Kills a node and corrupts its stored data. A node that detects the corruption is lost permanently, so at most one
   * node is damaged, and only while no other is being rebuilt.
   */
  async #damage(
    kind: 'flipped bit' | 'flipped entry' | 'lost batch',
    victim: Machine,
  ): Promise<void> {
    if (this.#cluster.machines.some(({ isDamaged }) => isDamaged) || !this.#areAllVoting()) return;
    const { random } = this.#world;
    this.#note(kind, `node ${victim.id} is killed, and its stored data is corrupted (${kind})`);
    this.#cluster.crash(victim.id);
    if (kind === 'flipped bit') victim.isDamaged = await flipBit(this.#world, victim);
    else if (kind === 'lost batch')
      victim.isDamaged = victim.engine.loseBatch(
        random.int(0, Math.max(0, victim.engine.batchCount - 1)),
      );
    else victim.isDamaged = victim.engine.flipBit(random);
  }

  /** Kills the gateway of the next transaction that commits, at a random moment during its commit. */
  #killNextCommitter(kind: Fault): void {
    const round = this.#round;
    this.#cluster.onCommit = (node) => {
      this.#cluster.onCommit = undefined;
      this.#world.after(this.#world.random.next() * COMMIT_MS, () => {
        const isStill = this.#round === round && this.#cluster.at(node).node !== undefined;
        if (!isStill) return;
        this.#note(kind, `node ${node} is killed in the middle of a commit`);
        this.#cluster.crash(node);
      });
    };
  }

  #areAllVoting(): boolean {
    return this.#cluster
      .members()
      .every(({ node }) => node !== undefined && node.waitsFor === undefined);
  }

  /**
   * Tests NODE-1. Some nodes are killed and miss later commits. Then all nodes are killed, and the victim gets an empty
   * disk or an old copy of its own. Only the victim and the lagging nodes restart in this round: they form a majority
   * that lacks committed data.
   */
  async #replaceDisk(kind: 'lost disk' | 'older disk', victim: Machine): Promise<void> {
    const machines = this.#cluster.members();
    const { random } = this.#world;
    // Undetected corruption also counts as a lost disk, and no cluster survives losing two of three.
    if (!this.#areAllVoting() || machines.some(({ isDamaged }) => isDamaged)) return;
    // A node cannot start on a disk that is full or whose syncs fail.
    if (machines.some(({ disk }) => disk.failWrites || disk.failSyncs)) return;
    let copy: DiskCopy | undefined;
    if (kind === 'older disk') {
      // Only peers that have seen the node since the copy was made can detect that it is outdated (ADR 0018). So all
      // must be reachable now.
      const isPaused = machines.some(({ process }) => process?.isPaused === true);
      if (isPaused || !this.#cluster.net.isCalm) return;
      await this.#cluster.stop(victim.id);
      copy = this.#cluster.copyDisk(victim.id);
      await this.#boot(victim);
      await this.#world.run(random.int(500, 2000));
      if (!this.#areAllVoting()) return;
    }
    const others = machines.filter((machine) => machine !== victim);
    const late = others.slice(0, Math.floor(machines.length / 2));
    const ids = late.map(({ id }) => id).join(', ');
    const what = copy === undefined ? 'an empty disk' : 'an old copy of its disk';
    const killed = late.length === 1 ? `node ${ids} is killed` : `nodes ${ids} are killed`;
    this.#note(
      kind,
      `${killed}; later all nodes are killed, and node ${victim.id} restarts with ${what}`,
    );
    for (const { id } of late) this.#cluster.crash(id);
    await this.#world.run(ELECTION_MS + random.int(0, 1000));
    for (const { id, node } of machines) if (node !== undefined) this.#cluster.crash(id);
    this.#cluster.replaceDisk(victim.id, copy);
    for (const machine of [...late, victim]) await this.#boot(machine);
    await this.#world.run(ELECTION_MS);
  }

  /** Performs a rolling restart. Some nodes come back with different Raft settings. */
  async #restartAll(kind: Fault): Promise<void> {
    const { random } = this.#world;
    for (const machine of this.#cluster.machines) {
      const { process, isDoomed, id } = machine;
      if (process === undefined || process.isPaused || isDoomed) continue;
      this.#note(kind, `node ${id} is shut down and restarted`);
      await this.#cluster.stop(id);
      if (random.next() < 0.5) machine.settings = drawRaftSettings(random);
      await this.#boot(machine);
      await this.#world.run(random.int(0, 1500));
    }
  }

  /**
   * Delays all messages to the node with the slowest wall clock. That node depends most on messages to advance its HLC.
   */
  #delayMessagesToSlowest(kind: Fault): void {
    const { net, machines } = this.#cluster;
    const [last, ...others] = [...machines].sort((a, b) => a.clock.wallMs() - b.clock.wallMs());
    if (last === undefined) return;
    const { id } = last;
    const delayMs = this.#world.random.int(200, 600);
    this.#note(kind, `all messages to node ${id} are delayed by ${delayMs} ms`);
    for (const from of others) net.clog(from.id, id, delayMs);
  }

  /**
   * Moves leaderships to the node with the fastest wall clock, and delays its messages to all nodes but one. It can then
   * commit an entry long before a majority of the acceptors has seen the entry's timestamp.
   */
  #delayMessagesFromFastest(): void {
    const { random } = this.#world;
    const [first, ...others] = this.#cluster
      .alive()
      .sort((a, b) => b.clock.wallMs() - a.clock.wallMs());
    const [spared] = others.splice(random.int(0, Math.max(0, others.length - 1)), 1);
    if (first === undefined || spared === undefined) return;
    const delayMs = random.int(20, 150);
    this.#note(
      'slow outbound links',
      `node ${first.id} is asked to lead all its ranges, and its messages to all but node ${spared.id} are delayed by ${delayMs} ms`,
    );
    for (const group of first.node?.store.groups() ?? [])
      this.#requestTransfer(first, group, first.id);
    for (const { id } of others) this.#cluster.net.clog(first.id, id, delayMs);
  }

  /** Kills all nodes at once. Half of the time, their wall clocks are also set back. */
  #killAll(): void {
    const { random } = this.#world;
    const backMs = random.next() < 0.5 ? 0 : 10 ** random.int(2, 9);
    this.#note(
      'all down',
      `all nodes are killed at once, and their wall clocks are set back by ${backMs} ms`,
    );
    for (const machine of this.#cluster.machines) {
      machine.clock.skewMs -= backMs;
      if (machine.node !== undefined) this.#cluster.crash(machine.id, random.int(0, 1) / 2);
    }
  }

  /**
   * Starts a leadership transfer, and drops all messages to the old leader once it has sent `TimeoutNow`. The old
   * leader thus never learns the result.
   */
  #transferAndIsolate(victim: Machine): void {
    const { net, machines } = this.#cluster;
    const [from, group] = this.#leadership() ?? [];
    const to = victim === from ? machines.find((machine) => machine !== from) : victim;
    if (from === undefined || group === undefined || to === undefined) return;
    this.#note(
      'transfer and isolate',
      `node ${from.id} starts a leadership transfer to node ${to.id}, after which messages to node ${from.id} are dropped`,
    );
    const others = machines.filter((machine) => machine !== from);
    // Delay its incoming messages, so that they can be cut before it learns of its successor.
    const lateMs = this.#world.random.int(5, 40);
    for (const { id } of others) net.clog(id, from.id, lateMs);
    this.#requestTransfer(from, group, to.id);
    const { term } = group.raft;
    const watch = (): void => {
      const { isLeader, hasSentTimeoutNow } = group.raft;
      if (!isLeader || group.raft.term !== term || net.isCalm) return;
      if (!hasSentTimeoutNow) this.#world.after(1, watch);
      else for (const { id } of others) net.cut(id, from.id);
    };
    watch();
  }

  /**
   * Transfers a leadership, and drops the range's Raft messages to the old leader once it has sent `TimeoutNow`. The old
   * leader stays reachable for all other requests, and does not know that it has been deposed.
   */
  #hideTransfer(): void {
    const [from, group] = this.#leadership() ?? [];
    const others = group?.state.descriptor.replicas.filter((id) => id !== from?.id) ?? [];
    const to = others[this.#world.random.int(0, Math.max(0, others.length - 1))];
    if (from?.node === undefined || group === undefined || to === undefined) return;
    this.#note(
      'hidden transfer',
      `node ${from.id} transfers the leadership of range ${group.rangeId} to node ${to}, and does not learn the result`,
    );
    const { store } = from.node;
    const deliver = store.onRaftMessage.bind(store);
    const round = this.#round;
    let isHidden = false;
    store.onRaftMessage = (sender, range, bytes) => {
      isHidden ||= group.raft.hasSentTimeoutNow;
      if (!isHidden || range !== group.rangeId || this.#round !== round)
        deliver(sender, range, bytes);
    };
    this.#requestTransfer(from, group, to);
  }

  /** Suspends a leader's machine. When it resumes, it is still partitioned from the cluster. */
  #suspendAndIsolate(victim: Machine): void {
    const [machine] = this.#leadership() ?? [victim];
    machine.clock.suspend();
    this.#stopAndIsolate('suspend and isolate', machine, 'suspended');
  }

  /** In every second round, pauses a leader's machine so that none of its clocks shows the pause. A lease is then unsafe. */
  #freezeLeader(): void {
    const [machine] = this.#leadership() ?? [];
    if (machine === undefined || this.#world.random.next() < 0.5) return;
    machine.clock.freeze();
    this.#stopAndIsolate('frozen machine', machine, 'frozen');
  }

  #stopAndIsolate(kind: Fault, { process, clock, id }: Machine, how: string): void {
    const ms = this.#world.random.int(500, 2500);
    this.#note(
      kind,
      `the machine of node ${id} is ${how} for ${ms} ms and partitioned from the cluster`,
    );
    process?.pause();
    this.#cluster.net.isolate(id);
    this.#world.after(ms, () => {
      clock.wake();
      process?.resume();
    });
  }

  /**
   * Kills a leader just after it commits an entry that no other node knows to be committed. The other nodes' disks are
   * then slowed, so that its successor takes long to commit anything.
   */
  async #killLeaderAfterCommit(): Promise<void> {
    const [leader, group] = this.#leadership() ?? [];
    if (leader === undefined || group === undefined) return;
    const others = this.#cluster.machines.filter((machine) => machine !== leader);
    const known = ({ node }: Machine): number =>
      node?.store.group(group.rangeId)?.raft.commitIndex ?? 0;
    const isAhead = (): boolean => others.every((other) => known(other) < known(leader));
    if (!(await this.#world.run(AHEAD_WITHIN_MS, isAhead))) return;
    // Give the leader time to reveal the commit and acknowledge it to the client.
    await this.#world.run(this.#world.random.next() * COMMIT_MS);
    if (leader.node === undefined) return;
    this.#note(
      'crash after commit',
      `node ${leader.id} is killed just after it commits an entry, and the disks of the other nodes become slow`,
    );
    this.#cluster.crash(leader.id);
    for (const other of others) other.syncDelayMs = () => 50 + this.#world.random.next() * 200;
    await this.#world.run(ELECTION_MS);
  }

  /**
   * Sets a node's clock ahead of all others and moves every leadership to it. Then partitions the node until the others
   * have elected new leaders. The timestamps that it assigned are ahead of the new leaders' clocks.
   */
  async #isolateFastClockLeader(victim: Machine): Promise<void> {
    const { net, machines } = this.#cluster;
    const { id, clock, node } = victim;
    const others = machines.filter((machine) => machine !== victim);
    const newestMs = Math.max(...others.map((other) => other.clock.wallMs()));
    clock.skewMs += newestMs + this.#world.random.int(2000, 40_000) - clock.wallMs();
    for (const group of node?.store.groups() ?? []) this.#requestTransfer(victim, group, id);
    await this.#world.run(TRANSFER_MS);
    this.#note(
      'isolate fast clock',
      `node ${id}, whose clock is ahead, is temporarily partitioned from the cluster`,
    );
    net.isolate(id);
    await this.#world.run(ELECTION_MS);
    // Heal now, so that clients that read from this node continue on other nodes while what they read is still recent.
    net.heal();
  }

  /** Picks a random range that has a serving leader, and returns the leader's machine and replica. */
  #leadership(): readonly [Machine, RaftGroup] | undefined {
    const found = this.#cluster
      .alive()
      .flatMap((machine) =>
        [...(machine.node?.store.groups() ?? [])]
          .filter(({ replica }) => replica.leaderState?.isServing === true)
          .map((group) => [machine, group] as const),
      );
    return found[this.#world.random.int(0, Math.max(0, found.length - 1))];
  }

  #links(kind: Fault, faults: Partial<LinkFaults>): void {
    this.#note(kind, `${kind}: ${JSON.stringify(faults)}`);
    this.#cluster.net.faults = { ...this.#cluster.net.faults, ...faults };
  }

  #transfer(to: NodeId): void {
    const machine = this.#cluster.alive()[0];
    const groups = [...(machine?.node?.store.groups() ?? [])];
    const group = groups[this.#world.random.int(0, Math.max(0, groups.length - 1))];
    if (machine !== undefined && group !== undefined) this.#requestTransfer(machine, group, to);
  }

  /** Requests a leadership transfer. Errors are ignored, because other faults often make it fail. */
  #requestTransfer({ node, process }: Machine, { rangeId: id }: RaftGroup, to: NodeId): void {
    const { signal } = new AbortController();
    process?.run(() => void node?.kv.transferLeader(id, to, signal).catch(() => undefined));
  }

  /**
   * Transfers each range's leadership to a random node. Ranges split off on one node would otherwise all stay led
   * there.
   */
  #shuffle(): void {
    const { machines } = this.#cluster;
    const { node, process } = this.#cluster.alive()[0] ?? {};
    if (node === undefined) return;
    const { signal } = new AbortController();
    for (const { rangeId: range } of node.store.groups()) {
      const to = machines[this.#world.random.int(0, machines.length - 1)]?.id;
      if (to === undefined) continue;
      process?.run(() => void node.kv.transferLeader(range, to, signal).catch(() => undefined));
    }
  }
}

/** Flips one random bit in the written part of a Raft log segment. Returns false if there are no segments. */
async function flipBit(world: SimWorld, { disk }: Machine): Promise<boolean> {
  const names = (await disk.list()).filter((name) => name.startsWith('log-'));
  const name = names[world.random.int(0, Math.max(0, names.length - 1))];
  if (name === undefined) return false;
  const bytes = (await disk.readAll(name)) ?? Buffer.alloc(0);
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  disk.flipBit(name, world.random.int(0, Math.max(0, end - 1)), world.random.int(0, 7));
  return true;
}
