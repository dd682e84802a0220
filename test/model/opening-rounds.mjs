/**
 * Opening rounds in the model of the commit protocol (TXN-29, TXN-31). Every gateway counts as the third voter of every
 * range. A new leader has the vote of the old leader or of the gateways, and learns only the clock of that side.
 */
export const ROUND_RULES = {
  roundTerm: 'a gateway accepts a closed range only if it has not voted in a later term (TXN-29)',
  roundInFlight: 'a follower does not read the keys that the leader had in flight when it closed the range (TXN-16)',
  roundPrepared: 'a follower does not read the keys of a prepare record at or below the snapshot (TXN-16)',
  roundCovers: 'a closed range or an early read is used only up to the clock at which the leader answered (TXN-31)',
  roundUnchanged: 'an early read is used only if its key has no version above the clock of the gateway (TXN-31)',
  roundLocked: 'a first snapshot is raised to the version that a lock request beside the round has returned (TXN-31)',
};

export class OpeningRounds {
  /** Rounds draw random numbers. They are left out while another rule is off, because its violations may be rare. */
  static of(world, seed) {
    const off = Object.keys(world.rules).find((rule) => world.rules[rule] === false);
    return (off === undefined ? seed % 5 < 2 : off in ROUND_RULES) ? new OpeningRounds(world) : undefined;
  }
  constructor(world) { Object.assign(this, { world, sim: world.sim, rules: world.rules }); }

  /* `voted` is the last term that has the gateways' vote. `accepted` is their clock, and `floor` the next leader's. */

  onVote(range) {
    const byLeader = this.sim.rand.chance(0.5);
    range.floor = Math.max(range.floor ?? 0, byLeader ? range.leader.read() : range.accepted ?? 0);
    if (!byLeader) range.voted = range.term + 1;
    range.deposed = byLeader ? undefined : { node: range.leader, term: range.term, state: range.zombie };
  }
  onSplit(left, right) { right.floor = left.leader.read(); }
  onElected(range) { range.leader.forward(range.floor ?? 0); }

  /** Sends the gather, the requests to close and an early read at once. Calls `done` with the snapshot. */
  open(t, done) {
    const { sim, world } = this, sent = t.node.read(), [first] = t.reads;
    const isEarly = first !== undefined && sim.rand.chance(0.4), isLock = t.id % 3 === 0;
    let ts = sent, replies = 0, open = isEarly ? 2 : 1;
    const finish = () => { if (!--open) { t.node.forward(ts); sim.at(sim.rand.int(0, world.think), () => done(ts)); } };
    t.closed = [];
    for (const { range } of t.node.directory) sim.net(() => this.close(range, sent, (c) => sim.net(() => this.accept(t, c))));
    for (const n of world.clock.acceptors) world.clock.reach(n, () => {
      const { seen } = n;
      sim.net(() => { if (++replies > world.clock.majority) return; ts = Math.max(ts, seen); if (replies === world.clock.majority) finish(); });
    });
    if (!isEarly) return;
    world.call(t.node, first, (range, reply) => {
      range.leader.forward(sent);
      const until = range.leader.read();
      range.read(first, until, (from) => {
        // A locking read returns the newest version with its timestamp, and is valid from there on.
        if (isLock && this.rules.roundLocked) ts = Math.max(ts, world.versions.get(first)?.find((v) => v.txn === from)?.ts ?? 0);
        const isChanged = !isLock && this.rules.roundUnchanged && world.versions.get(first)?.some((v) => v.ts > sent);
        if (typeof from !== 'symbol' && !isChanged) t.early = { key: first, from, until };
        reply(null);
      });
    }, finish);
  }
  close(range, sent, reply) {
    const { deposed } = range, isOld = deposed?.state.until >= this.sim.now && this.sim.rand.chance(0.5);
    if (!isOld && (!range.serving || range.splitting())) return;
    const { node, term, state } = isOld ? deposed : { node: range.leader, term: range.term, state: range.memory() };
    node.forward(sent);
    const prepared = isOld ? [] : [...range.prepared.values()];
    const inFlight = state.holders.filter((h) => !prepared.includes(h)).flatMap((h) => h.writes);
    for (const [k, list] of state.versions) if (list.some((v) => state.unpublished.has(v.txn))) inFlight.push(k);
    reply({ range, term, ts: node.read(), state, prepared, inFlight, generation: range.generation });
    this.world.provoke(range);
  }
  accept(t, c) {
    if (this.rules.roundTerm && (c.range.voted ?? 0) > c.term) return;
    c.range.accepted = Math.max(c.range.accepted ?? 0, c.ts);
    t.closed.push(c);
  }
  /** Returns the writer of the version that `t` reads without a message, or undefined if it must ask the leader. */
  read(t, key) {
    const { rules } = this, { readTs, early } = t, covers = (ts) => readTs <= ts || !rules.roundCovers;
    if (early?.key === key && covers(early.until)) return early.from;
    const c = t.closed.find(({ state }) => state.lo <= key && key < state.hi);
    if (!c || !covers(c.ts) || (rules.roundInFlight && c.inFlight.includes(key))) return undefined;
    // The follower has applied as much as the leader had, or everything up to now.
    const isCurrent = c.range.generation === c.generation && c.range.owns(key) && this.sim.rand.chance(0.5);
    const state = isCurrent ? c.range : c.state, prepared = isCurrent ? [...c.range.prepared.values()] : c.prepared;
    if (readTs < state.threshold) return undefined;
    if (rules.roundPrepared && prepared.some((p) => p.ts <= readTs && p.writes.includes(key))) return undefined;
    return state.versions.get(key)?.findLast((v) => v.ts <= readTs)?.txn ?? state.collected.get(key) ?? null;
  }
}
