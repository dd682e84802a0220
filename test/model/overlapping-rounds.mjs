/**
 * A model of overlapping clock rounds (CLOCK-6), which commit-protocol.mjs runs beside its own. Two nodes gather and
 * publish in rounds whose messages are delayed or lost. A round must return every timestamp published before it began.
 */
import { Node, Sim } from './sim.mjs';

export const OVERLAP_RULES = {
  overlapEarlier: 'a reply counts for its own round and the earlier ones, and never for a later one (CLOCK-6)',
  overlapCarries: 'a round carries the timestamps of the earlier rounds in flight',
};

export function checkOverlappingRounds(seed, rules) {
  const sim = new Sim(seed), r = sim.rand, send = (fn) => { if (!r.chance(0.2)) sim.net(fn); };
  const acceptors = [0, 1, 2].map((id) => new Node(sim, id, 0));
  const callers = [0, 1].map(() => ({ inFlight: [], answered: [0, 0, 0], highest: 0, count: 0 }));
  let published = 0, violation = null;

  const onReply = (caller, from, number, ts) => {
    const { inFlight, answered } = caller;
    caller.highest = Math.max(caller.highest, ts);
    answered[from] = Math.max(answered[from], rules.overlapEarlier ? number : caller.count);
    while (inFlight.length && answered.filter((each) => each >= inFlight[0].number).length >= 2) {
      const round = inFlight.shift();
      if (caller.highest < round.floor) violation ??= `a round returned ${caller.highest} after ${round.floor} was published`;
      published = Math.max(published, round.own);
    }
  };
  const begin = (caller, own) => {
    const ts = Math.max(own, rules.overlapCarries ? (caller.inFlight.at(-1)?.ts ?? 0) : 0), number = ++caller.count;
    caller.inFlight.push({ number, own, ts, floor: published });
    for (const node of acceptors) send(() => { node.forward(ts); const shown = node.read(); send(() => onReply(caller, node.id, number, shown)); });
  };
  for (let i = 0; i < 30; i++) sim.at(r.int(0, 400), () => begin(callers[r.int(0, 1)], r.chance(0.5) ? 10 * sim.now + 1000 : 0));
  sim.run(20000);
  return violation;
}
