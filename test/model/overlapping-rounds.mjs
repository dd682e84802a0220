/**
 * A model of overlapping and delegated clock rounds (CLOCK-6, CLOCK-8), which commit-protocol.mjs runs beside its own.
 * Three nodes gather and publish, directly or through any other one. Their messages are delayed or lost. A round must
 * return every timestamp published before it began.
 */
import { Node, Sim } from './sim.mjs';

export const OVERLAP_RULES = {
  overlapEarlier: 'a reply counts for its own round and the earlier ones, and never for a later one (CLOCK-6)',
  overlapCarries: 'a round carries the timestamps of the earlier rounds in flight',
  delegateFresh: 'a delegate serves a request with a round that begins after its arrival (CLOCK-8)',
  delegateCarries: "a delegate's round carries the timestamps of the rounds that it serves",
};

export function checkOverlappingRounds(seed, rules) {
  const sim = new Sim(seed), r = sim.rand, send = (fn) => { if (!r.chance(0.2)) sim.net(fn); };
  const acceptors = [0, 1, 2].map((id) => new Node(sim, id, 0));
  const callers = [0, 1, 2].map(() => ({ inFlight: [], answered: [0, 0, 0], highest: 0, count: 0 }));
  let published = 0, violation = null;

  const finishOldest = (caller) => {
    const round = caller.inFlight.shift();
    if (caller.highest < round.floor) violation ??= `a round returned ${caller.highest} after ${round.floor} was published`;
    published = Math.max(published, round.own);
    for (const reply of round.served) reply(caller.highest);
  };
  const onReply = (caller, from, number, ts) => {
    const { inFlight, answered } = caller;
    caller.highest = Math.max(caller.highest, ts);
    answered[from] = Math.max(answered[from], rules.overlapEarlier ? number : caller.count);
    while (inFlight.length && answered.filter((each) => each >= inFlight[0].number).length >= 2) finishOldest(caller);
  };
  const serve = (delegate, ts, reply) => {
    if (!rules.delegateFresh && delegate.inFlight.length) delegate.inFlight[0].served.push(reply);
    else begin(delegate, rules.delegateCarries ? ts : 0, [reply]);
  };
  const begin = (caller, own, served = []) => {
    const ts = Math.max(own, rules.overlapCarries ? (caller.inFlight.at(-1)?.ts ?? 0) : 0), number = ++caller.count;
    caller.inFlight.push({ number, own, ts, floor: published, served });
    const askAcceptors = () => { for (const node of acceptors) send(() => { node.forward(ts); const shown = node.read(); send(() => onReply(caller, node.id, number, shown)); }); };
    const delegate = served.length || r.chance(0.4) ? caller : callers[r.int(0, 2)];
    if (delegate === caller) return askAcceptors();
    send(() => serve(delegate, ts, (highest) => send(() => {
      caller.highest = Math.max(caller.highest, highest);
      while (caller.inFlight[0]?.number <= number) finishOldest(caller);
    })));
    return sim.at(r.int(10, 200), askAcceptors);
  };
  for (let i = 0; i < 30; i++) sim.at(r.int(0, 400), () => begin(callers[r.int(0, 2)], r.chance(0.5) ? 10 * sim.now + 1000 : 0));
  sim.run(20000);
  return violation;
}
