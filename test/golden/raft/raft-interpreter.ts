/**
 * Interprets the commands of the Raft golden scripts on a `RaftCluster`, which also checks Raft's invariants at every
 * step. Nothing happens without a command: messages wait for `deliver`, and log writes wait for `sync`. There is no
 * randomness: node n has an election timeout of 5 + min(n, 4) ticks. An entry such as `=124/123/5` is a configuration
 * change that lists the voters, the outgoing voters and the learners.
 */
import type { Message } from '../../../cluster/raft/messages.ts';
import type { Command, Interpreter } from '../../support/goldenscript.ts';
import { formatMessage, RaftCluster, leaderSuffix } from '../../../src/app/sim/raft-cluster.ts';
import { nodeId } from '../../../base/ids.ts';
import type { Random } from '../../../base/env/env.ts';

const ELECTION_TICKS = 5;
/** `stabilize` fails after this many rounds, because the nodes would otherwise exchange messages forever. */
const ROUNDS_MAX = 100;

export function raftInterpreter(): Interpreter {
  const script = new RaftScript();
  return (command) => script.run(command);
}

class RaftScript {
  #cluster: RaftCluster | undefined;
  #lines: string[] = [];

  run(command: Command): string {
    this.#lines = [];
    if (command.name === 'cluster') this.#create(command);
    else this.#act(this.#mustCluster(command), command);
    return this.#lines.join('\n');
  }

  #mustCluster(command: Command): RaftCluster {
    if (this.#cluster === undefined) throw command.error('the script must start with the "cluster" command');
    return this.#cluster;
  }

  #create(command: Command): void {
    const size = command.number('nodes', 3);
    const randomOf = (id: number): Random => ({
      next: () => 0,
      int: (min, max) => Math.min(max, min + id - 1),
      bytes: (count) => new Uint8Array(count),
    });
    this.#cluster = new RaftCluster(
      {
        size,
        voters: command.number('voters', size),
        randomOf,
        readsLog: command.key('log') === 'readable',
        trace: (line) => this.#lines.push(line),
        raft: {
          electionTicks: ELECTION_TICKS,
          heartbeatTicks: 1,
          inflightMax: command.number('inflight', 4),
          appendEntriesMax: command.number('entries', 8),
          spareDelayMs: command.number('spare', 0),
          appendBytesMax: 10_000,
          applyBytesMax: 10_000,
          tailBytesMax: command.number('tail', 1_000_000),
        },
      },
      randomOf(1),
    );
  }

  #act(cluster: RaftCluster, command: Command): void {
    const id = (): number => Number(command.next());
    switch (command.name) {
      case 'tick':
        this.#tick(cluster, command);
        return;
      case 'campaign':
        this.#campaign(cluster, id());
        return;
      case 'elect':
        this.#elect(cluster, id());
        return;
      case 'win':
        this.#win(cluster, id(), (command.key('with') ?? '').split(',').map(Number));
        return;
      case 'propose':
        this.#propose(cluster, id(), command.rest());
        return;
      case 'change': {
        const node = id();
        const sets = ['voters', 'outgoing', 'learners'].map((key) => command.key(key) ?? '');
        this.#propose(cluster, node, [`=${sets.join('/').replaceAll(',', '')}`]);
        return;
      }
      case 'sync':
        this.#sync(cluster, id(), command.number('count', Infinity));
        return;
      case 'deliver':
        for (const message of this.#matching(cluster, command)) {
          cluster.deliver(cluster.wire.indexOf(message));
        }
        return;
      case 'drop':
        for (const message of this.#matching(cluster, command)) {
          cluster.wire.splice(cluster.wire.indexOf(message), 1);
          this.#lines.push(formatMessage(message, '-x'));
        }
        return;
      case 'stabilize':
        this.#stabilize(cluster, command.rest().map(Number));
        return;
      case 'cut':
        cluster.cutPair(id(), id(), command.tag('oneway'));
        return;
      case 'isolate':
        cluster.isolate(id());
        return;
      case 'heal':
        cluster.cut.clear();
        return;
      default:
        this.#actRarely(cluster, command, id);
    }
  }

  #actRarely(cluster: RaftCluster, command: Command, id: () => number): void {
    switch (command.name) {
      case 'crash': {
        const node = id();
        cluster.crash(node);
        this.#describeLog(cluster, node);
        return;
      }
      case 'restart':
        cluster.restartWith(id(), (command.key('terms') ?? '').split(',').map(Number));
        return;
      case 'compact':
        cluster.compact(id(), command.number('keep', 0));
        return;
      case 'snapshot':
        for (const snapshot of cluster.snapshots.splice(0)) {
          // The first transfer fails, and the store makes a second one that Raft has not asked for.
          if (command.tag('repeated')) cluster.install(snapshot, true);
          cluster.install(snapshot, command.tag('lost'));
        }
        return;
      case 'transfer': {
        const from = id();
        const isBegun = cluster.at(from).node.transferLeader(nodeId(id()));
        if (!isBegun) this.#lines.push('refused');
        cluster.collect(from);
        return;
      }
      case 'disconnect': {
        const leader = id();
        cluster.isolate(leader);
        for (const { node } of cluster.members) node.reportLeaderLost(nodeId(leader));
        return;
      }
      case 'step-down': {
        const node = id();
        cluster.at(node).node.stepDown();
        cluster.collect(node);
        return;
      }
      case 'log':
        for (const { id: node } of this.#chosen(cluster, command)) this.#describeLog(cluster, node);
        return;
      case 'status':
        for (const { id: node } of this.#chosen(cluster, command)) this.#describe(cluster, node);
        return;
      case 'lease': {
        const { node } = cluster.at(id());
        const age = cluster.now - node.leaseQuorumSentAt();
        const note = node.hasSentTimeoutNow ? ', void' : '';
        this.#lines.push(age === Infinity ? 'none' : `${age / 10} ticks old${note}`);
        return;
      }
      default:
        throw command.unknown();
    }
  }

  #chosen(cluster: RaftCluster, command: Command): RaftCluster['members'] {
    const ids = command.rest().map(Number);
    return cluster.members.filter(({ id }) => ids.length === 0 || ids.includes(id));
  }

  /** Ticks the named nodes, or all nodes, in lockstep. */
  #tick(cluster: RaftCluster, command: Command): void {
    const chosen = this.#chosen(cluster, command);
    for (let i = command.number('count', 1); i > 0; i--) {
      cluster.advance();
      for (const { id } of chosen) cluster.tick(id);
    }
  }

  #campaign(cluster: RaftCluster, id: number): void {
    if (!cluster.at(id).node.campaign()) this.#lines.push('refused');
    cluster.collect(id);
  }

  /** Makes a node the leader. Drops all messages until every lease has expired, and then lets the node campaign. */
  #elect(cluster: RaftCluster, id: number): void {
    for (let i = 0; i <= ELECTION_TICKS; i++) {
      cluster.advance();
      for (const { id: other } of cluster.members) cluster.tick(other);
      cluster.wire = [];
    }
    if (!cluster.at(id).node.isLeader) cluster.at(id).node.campaign();
    cluster.collect(id);
    this.#stabilize(cluster, []);
    cluster.advance();
    cluster.tick(id);
    this.#stabilize(cluster, []);
  }

  /** Makes a node the leader with the votes of `voters`. Its first append messages stay undelivered. */
  #win(cluster: RaftCluster, id: number, voters: number[]): void {
    const present = [id, ...voters];
    for (let i = 0; i <= ELECTION_TICKS; i++) {
      cluster.advance();
      for (const node of present) cluster.tick(node);
    }
    cluster.wire = [];
    // A rejected vote may reveal a newer term. In that case, campaign again.
    let attempts = 0;
    while (!cluster.at(id).node.isLeader) {
      for (const node of present) this.#sync(cluster, node, Infinity);
      const among = cluster.wire.filter((m) => present.includes(m.from) && present.includes(m.to));
      if (among.length === 0 && attempts++ === 2) break;
      if (among.length === 0) this.#campaign(cluster, id);
      for (const message of among) cluster.deliver(cluster.wire.indexOf(message));
    }
    cluster.wire = cluster.wire.filter(({ kind }) => kind === 'append');
  }

  #propose(cluster: RaftCluster, id: number, values: string[]): void {
    for (const value of values) {
      if (cluster.at(id).node.propose(Buffer.from(value)) === undefined) {
        this.#lines.push(`${value} refused`);
      }
    }
    cluster.collect(id);
  }

  #sync(cluster: RaftCluster, id: number, count: number): void {
    const { unsynced } = cluster.at(id);
    for (let left = Math.min(count, unsynced.length); left > 0; left--) cluster.sync(id);
  }

  /** Returns the undelivered messages that match the command's filters. */
  #matching(cluster: RaftCluster, command: Command): Message[] {
    const [from, to] = [command.number('from', 0), command.number('to', 0)];
    const kind = command.key('kind');
    const count = command.number('count', Infinity);
    return cluster.wire
      .filter((message) => from === 0 || message.from === from)
      .filter((message) => to === 0 || message.to === to)
      .filter((message) => kind === undefined || message.kind === kind)
      .slice(0, count);
  }

  /**
   * Completes log writes and reads and delivers messages until none are left. If `ids` is not empty, only those nodes
   * take part.
   */
  #stabilize(cluster: RaftCluster, ids: number[]): void {
    const takesPart = (id: number): boolean => ids.length === 0 || ids.includes(id);
    for (let round = 0; round < ROUNDS_MAX; round++) {
      for (const { id } of cluster.members) {
        if (!takesPart(id)) continue;
        this.#sync(cluster, id, Infinity);
        while (cluster.at(id).reads.length > 0) cluster.read(id);
      }
      const messages = cluster.wire.filter(({ from, to }) => takesPart(from) && takesPart(to));
      if (messages.length === 0) return;
      for (const message of messages) cluster.deliver(cluster.wire.indexOf(message));
    }
    throw new Error('the cluster does not stabilize');
  }

  /** Prints a node's log as `index@term` entries. The committed entries come before the `|`. */
  #describeLog(cluster: RaftCluster, id: number): void {
    const { node } = cluster.at(id);
    const start = node.firstIndex > 1 ? [`...${node.firstIndex - 1}`] : [];
    const parts = node.entriesAfter(0).map((entry) => {
      return { index: entry.index, text: `${entry.index}@${entry.term}` };
    });
    const decided = parts.filter(({ index }) => index <= node.commitIndex);
    const open = parts.filter(({ index }) => index > node.commitIndex);
    const texts = [...start, ...decided.map((p) => p.text), '|', ...open.map((p) => p.text)];
    this.#lines.push(`${id}: ${texts.join(' ')}`);
  }

  #describe(cluster: RaftCluster, id: number): void {
    const status = cluster.at(id).node.status();
    const { role, term, leader, lastIndex, persistedIndex, commitIndex, appliedIndex } = status;
    const of = role === 'follower' ? leaderSuffix(leader) : '';
    const marks = `last ${lastIndex} synced ${persistedIndex} commit ${commitIndex} applied ${appliedIndex}`;
    this.#lines.push(`${id}: ${role}${of}, term ${term}, ${marks}`);
    for (const { peer, state, match, next, inflightCount } of status.peers) {
      this.#lines.push(`   ${peer}: ${state}, match ${match} next ${next} in flight ${inflightCount}`);
    }
  }
}
