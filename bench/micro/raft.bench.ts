/**
 * Measures Raft's CPU cost per command, from proposal to delivery on three nodes, both singly and in batches. It also
 * measures the encoding of messages and commands. Disk and network take no time: entries count as persisted
 * immediately, and messages are delivered immediately.
 */
import { afterAll, bench, describe } from 'vitest';
import { decodeMessage, encodeMessage } from '../../cluster/raft/codec.ts';
import type { Append, Message } from '../../cluster/raft/messages.ts';
import { RaftNode } from '../../cluster/raft/raft-node.ts';
import { decodeCommand, encodeCommand } from '../../cluster/replica/command.ts';
import { Counters } from '../../base/counters.ts';
import { makeAttemptId, nodeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { DEFAULT_SETTINGS } from '../../src/app/node/config.ts';
import { raftOptionsOf } from '../../src/app/node/raft-settings.ts';
import { codecOf } from '../../sql/exec/tables/table-codec.ts';
import { ACCOUNTS_TABLE, accountNumbers, accountRow, cycle } from './accounts.ts';

const codec = codecOf(ACCOUNTS_TABLE);
const IDS = [nodeId(1), nodeId(2), nodeId(3)];

/** Returns the commit command of one pgbench update. */
function commitOf(aid: number): Parameters<typeof encodeCommand>[0] {
  const row = accountRow(aid);
  const ts = (200_000_000_000_000 + aid) as Timestamp;
  const writes = [{ key: codec.primaryKey(row), value: codec.encodeValue(row) }];
  const attemptId = makeAttemptId(ts, nodeId(1), aid);
  return { kind: 'commit', ts, attemptId, writes, stagedParts: 0 };
}

const aids = accountNumbers(256);
const commands = aids.map((aid) => encodeCommand(commitOf(aid)));

/** The three Raft nodes of one range. The first node is the leader. */
class Trio {
  readonly #nodes: readonly RaftNode[];
  readonly #leader: RaftNode;
  readonly #perNode = new Map<RaftNode, number>();
  #nowMs = 0;

  constructor() {
    const random = {
      next: () => 0,
      int: (min: number) => min,
      bytes: (n: number) => Buffer.alloc(n),
    };
    const configuration = { voters: IDS, outgoing: [], learners: [] };
    this.#nodes = IDS.map((self) => {
      const start = { self, configuration, hardState: { term: 0, vote: 0 }, entries: [], random };
      return new RaftNode(
        {
          ...start,
          applied: { index: 0, term: 0 },
          noopData: () => Buffer.alloc(9),
          counters: new Counters(),
        },
        raftOptionsOf(DEFAULT_SETTINGS),
      );
    });
    const [leader] = this.#nodes;
    if (leader === undefined) throw new Error('no nodes');
    this.#leader = leader;
    while (!leader.isLeader) {
      // A node does not vote until any lease promise that it might have made before it started has expired.
      for (const node of this.#nodes) node.tick(node === leader);
      this.settle();
    }
  }

  /** Proposes the commands as one batch and runs the nodes until they are idle. */
  commit(batch: readonly Uint8Array[]): void {
    // Advance the clock. Otherwise the follower outside the quorum would never receive its entries.
    this.#nowMs += 0.1;
    for (const node of this.#nodes) node.setNow(this.#nowMs);
    for (const command of batch) this.#leader.propose(command);
    this.settle();
  }

  /** Returns the number of entries that the slowest node has delivered, as a fraction of the fastest node's. */
  deliveredShare(): number {
    const counts = this.#nodes.map((node) => this.#perNode.get(node) ?? 0);
    return Math.min(...counts) / Math.max(...counts);
  }

  settle(): void {
    for (let isBusy = true; isBusy;) {
      isBusy = false;
      for (const node of this.#nodes) {
        if (!node.hasReady()) continue;
        isBusy = true;
        this.#serve(node);
      }
    }
  }

  #serve(node: RaftNode): void {
    const { messages, entries, afterPersist, committed } = node.ready();
    this.#deliver(messages);
    const last = entries.at(-1);
    if (last !== undefined) node.persisted(last);
    this.#deliver(afterPersist);
    const applied = committed.at(-1);
    if (applied === undefined) return;
    this.#perNode.set(node, (this.#perNode.get(node) ?? 0) + committed.length);
    node.applied(applied.index);
  }

  #deliver(messages: readonly Message[]): void {
    for (const message of messages) this.#nodes[message.to - 1]?.step(message);
  }
}

const trios: Trio[] = [];
afterAll(() => {
  for (const trio of trios) if (trio.deliveredShare() < 0.99) throw new Error('a node fell behind');
});

describe('raft, three nodes', () => {
  const one = new Trio();
  trios.push(one);
  const nextCommand = cycle(commands.map((command) => [command]));
  bench('replicate one command', () => {
    one.commit(nextCommand());
  });
  const many = new Trio();
  trios.push(many);
  const batch = commands.slice(0, 64);
  bench('replicate a batch of 64 commands', () => {
    many.commit(batch);
  });
});

describe('raft codec', () => {
  const append = (count: number): Append => ({
    kind: 'append',
    from: nodeId(1),
    to: nodeId(2),
    term: 3,
    sentAt: 123_456.789,
    prevIndex: 1_000_000,
    prevTerm: 3,
    commit: 999_990,
    entries: commands.slice(0, count).map((data, i) => ({ index: 1_000_001 + i, term: 3, data })),
  });
  for (const count of [1, 64]) {
    const message = append(count);
    const bytes = encodeMessage(message);
    bench(`append of ${count}: encode`, () => {
      encodeMessage(message);
    });
    bench(`append of ${count}: decode`, () => {
      decodeMessage(bytes);
    });
  }
  const nextCommit = cycle(aids.map(commitOf));
  const nextBytes = cycle(commands);
  bench('commit of one row: encode', () => {
    encodeCommand(nextCommit());
  });
  bench('commit of one row: decode', () => {
    decodeCommand(nextBytes());
  });
});
