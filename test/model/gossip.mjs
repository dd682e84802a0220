/**
 * A model of what gossip carries (NODE-2, LEASE-7), which commit-protocol.mjs runs beside its own. Gossip is delayed
 * and lost, and still reaches a leader that its followers have deposed. Clocks are skewed, and restart lower.
 *
 * No write may get a timestamp that some leader has closed. No snapshot may lie below the oldest one that its gateway
 * has reported. A gateway that answers a leader must keep its locks there.
 */
import { Node, QuorumClock, Sim } from './sim.mjs';

export const GOSSIP_RULES = {
  gossipArrival: 'only a heartbeat that leaves after a gossiped timestamp has arrived confirms the leader for it (LEASE-7)',
  gossipPublished: 'a node gossips a timestamp only after it has published it',
  gossipForwards: 'a leader forwards its clock to a gossiped timestamp before it closes that',
  gossipOldest: 'a report of the oldest snapshot rests on published timestamps, so that it stays true (NODE-2)',
  gossipSuspicion: 'a suspicion only makes a node ping the suspect (NODE-2)',
};

export function checkGossip(seed, rules) {
  const sim = new Sim(seed), r = sim.rand, newNode = (id) => new Node(sim, id, r.int(0, 3000));
  const acceptors = [0, 1, 2].map(newNode), clock = new QuorumClock(sim, acceptors, rules);
  const gossip = (fn) => { if (!r.chance(0.2)) sim.at(r.int(0, 200), () => sim.net(fn)); };
  const some = (n, fn) => { for (let i = 0; i < n; i++) sim.at(r.int(0, 1000), fn); };
  const newLeader = (term) => ({ node: newNode(10 + term), term, gossiped: null, confirmedAt: -1 });
  const leaders = [newLeader(1)], gateway = { node: newNode(20), published: 0, open: new Set() };
  let term = 1, closed = 0, reported = 0, violation = null;           // `term` is that of a majority of the voters

  /* Closed timestamps. */
  const spread = (ts) => {
    for (const leader of leaders) gossip(() => {
      if (rules.gossipForwards) leader.node.forward(ts);
      if (ts > (leader.gossiped?.ts ?? 0)) leader.gossiped = { ts, at: rules.gossipArrival ? sim.now : -1 };
    });
    gossip(() => { gateway.published = Math.max(gateway.published, ts); });
  };
  some(8, () => {
    const ts = acceptors[r.int(0, 2)].read();
    if (!rules.gossipPublished) spread(ts);
    sim.at(r.int(0, 200), () => clock.publish(ts, () => { if (rules.gossipPublished) spread(ts); }));
  });
  some(20, () => {
    for (const leader of leaders) {
      const sent = sim.now;
      if (leader.gossiped && leader.confirmedAt > leader.gossiped.at) closed = Math.max(closed, leader.gossiped.ts);
      sim.net(() => { if (term === leader.term) sim.net(() => { leader.confirmedAt = Math.max(leader.confirmedAt, sent); }); });
    }
  });
  some(2, () => {
    const next = newLeader(++term);
    clock.gather(next.node, () => leaders.push(next), 'officeGather');
  });
  some(12, () => {
    const leader = leaders.find((each) => each.term === term), ts = leader?.node.next();
    if (ts <= closed) violation ??= `a write at ${ts} lies below the closed timestamp ${closed}`;
  });

  /* Oldest snapshots. */
  some(4, () => {
    const { open, published, node } = gateway, oldest = Math.min(rules.gossipOldest ? published : node.read(), ...Array.from(open, (t) => t.floor));
    gossip(() => { reported = Math.max(reported, oldest); });
  });
  some(4, () => {
    const t = { floor: gateway.published }, { open } = gateway;
    open.add(t);
    clock.gather(gateway.node, (ts) => sim.at(r.int(0, 100), () => {
      if (open.delete(t) && ts < reported) violation ??= `a snapshot at ${ts} lies below the reported ${reported}`;
    }), 'gatherReads');
  });
  some(1, () => { gateway.open.clear(); Object.assign(gateway, { node: newNode(20), published: 0 }); });

  /* Suspicions. A neighbor whose link is broken suspects the gateway too. */
  const diesAt = r.int(0, 2000), releaseLocks = () => { if (sim.now < diesAt) violation ??= 'a gateway that answers has lost its locks'; };
  some(2, () => gossip(() => {
    if (!rules.gossipSuspicion) return releaseLocks();
    let isAnswered = false;
    sim.net(() => { if (sim.now < diesAt) sim.net(() => { isAnswered = true; }); });
    sim.at(250, () => { if (!isAnswered) releaseLocks(); });
  }));
  sim.run(20000);
  return violation;
}
