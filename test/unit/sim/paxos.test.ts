/**
 * Checks that Paxos chooses exactly one value with competing proposers, under crashes and lost, duplicated and
 * reordered messages.
 */
import { expect, it } from 'vitest';
import type { PaxosMessage } from '../../../src/app/sim/replay/paxos.ts';
import { PaxosNode } from '../../../src/app/sim/replay/paxos.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';

const SEEDS = 300;
const STEPS = 200;

/**
 * Returns every value that a majority accepted in one ballot or that a node learned, and the number of ballots that a
 * majority accepted.
 */
function run(seed: number): { values: Set<string | undefined>; ballots: number } {
  const random = seededRandom(seed);
  const size = random.int(3, 5);
  const nodes = Array.from({ length: size }, (_, i) => new PaxosNode(i + 1, size));
  const wire: PaxosMessage[] = [];
  const acceptors = new Map<number, Set<number>>();
  const values = new Set<string | undefined>();
  const send = (node: PaxosNode, messages: readonly PaxosMessage[]): void => {
    wire.push(...messages);
    if (node.chosen !== undefined) values.add(node.chosen);
    if (node.accepted === undefined) return;
    const { ballot, value } = node.accepted;
    acceptors.set(ballot, (acceptors.get(ballot) ?? new Set<number>()).add(node.id));
    if (acceptors.get(ballot)!.size > size / 2) values.add(value);
  };
  const deliver = (message: PaxosMessage): void => {
    const node = nodes[message.to - 1]!;
    send(node, node.step(message));
  };
  for (let step = 0; step < STEPS; step++) {
    const [chance, node] = [random.next(), nodes[random.int(0, size - 1)]!];
    const at = random.int(0, Math.max(0, wire.length - 1));
    if (chance < 0.05 || wire.length === 0) send(node, node.propose(`wish ${step}`));
    else if (chance < 0.07) node.crash();
    else if (chance < 0.2) wire.splice(at, 1);
    else deliver(chance < 0.3 ? wire[at]! : wire.splice(at, 1)[0]!);
  }
  // Without further faults, a proposal by the node that knows the highest ballot must succeed.
  wire.length = 0;
  const last = nodes.toSorted((a, b) => b.promised - a.promised)[0]!;
  send(last, last.propose('last wish'));
  while (wire.length > 0) deliver(wire.shift()!);
  for (const { chosen } of nodes) values.add(chosen);
  return { values, ballots: [...acceptors.values()].filter((ids) => ids.size > size / 2).length };
}

it('Paxos chooses one value', () => {
  let contested = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { values, ballots } = run(seed);
    expect([...values], `seed ${seed}`).toEqual([expect.stringContaining('wish')]);
    if (ballots > 2) contested++;
  }
  expect(contested).toBeGreaterThan(SEEDS / 2);
});
