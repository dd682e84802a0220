/**
 * A model of lone writers (TXN-40), which commit-protocol.mjs runs beside its own. Transactions on three nodes reserve
 * the same row. None may read it without waiting while another open transaction has already sent its reservation.
 *
 * Messages are delayed and reordered, but not lost. If a node does not answer in time, the rule promises nothing, and
 * validation at commit keeps the history serializable.
 */
import { Sim } from './sim.mjs';

export const LONE_WRITER_RULES = {
  loneCounted: 'a transaction counts as a writer on its node before it announces itself',
  loneAsksAll: 'an announcement waits for the replies of all nodes, not of a majority',
  loneHeard: 'a transaction that will wait for its reservation also announces itself, if its node has received an announcement',
  loneWithdrawn: 'a transaction that has learned of another writer sends its reservation only after all nodes have stopped reading ahead',
};

/** Returns the violation that a run has found, or null. */
export function checkLoneWriters(seed, rules) {
  const sim = new Sim(seed), r = sim.rand, reserving = new Set();
  const nodes = Array.from({ length: 3 }, () => ({ writers: 0, hasHeard: false, isOptimistic: true }));
  let violation = null;

  /** Runs `handle` on the other nodes. Calls `done` with the results of the first `count` replies. */
  const askOthers = (from, count, handle, done) => {
    const results = [];
    for (const to of nodes) if (to !== from) sim.net(() => {
      const result = handle(to);
      sim.net(() => { if (results.push(result) === count) done(results); });
    });
  };
  const transaction = (id) => {
    const node = nodes[r.int(0, 2)], wantsToReadAhead = r.chance(0.6);
    const reserve = () => {
      if (wantsToReadAhead && node.isOptimistic && reserving.size > 0) violation ??= `T${id} read ahead of the reservation of T${[...reserving][0]}`;
      reserving.add(id);
      sim.at(r.int(10, 150), () => { reserving.delete(id); node.writers--; });
    };
    const decide = (replies) => {
      if (!rules.loneCounted) node.writers++;
      if (node.writers === 1 && !replies.includes(true)) return reserve();
      node.isOptimistic = false;
      askOthers(node, 2, (to) => { to.isOptimistic = false; }, () => { if (rules.loneWithdrawn) reserve(); });
      if (!rules.loneWithdrawn) reserve();
    };
    if (rules.loneCounted) node.writers++;
    if (!wantsToReadAhead && !(node.hasHeard && rules.loneHeard)) return decide([]);
    askOthers(node, rules.loneAsksAll ? 2 : 1, (to) => { to.hasHeard = true; return to.writers > 0; }, decide);
  };
  for (let id = 1; id <= 3; id++) sim.at(r.int(0, 300), () => transaction(id));
  sim.run(20000);
  return violation;
}
