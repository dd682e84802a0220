/**
 * A model of row leases (TXN-50), which commit-protocol.mjs runs beside its own. Transactions read one row beside their
 * gathers. Writers ignore their locks, and the leader changes. An accepted reply must be the row's version at the snapshot.
 */
import { Node, QuorumClock, Sim } from './sim.mjs';

export const ROW_LEASE_RULES = {
  rowLeaseWrite: 'a write takes a timestamp above the row leases on its key (TXN-50)',
  rowLeaseCeiling: 'a row lease ends at or below the read ceiling',
  rowLeaseTransfer: 'a leadership transfer forwards the clock past all row leases',
  rowLeaseRelease: 'the message that ends a row lease carries a clock at or above the snapshot',
};

export function checkRowLeases(seed, rules) {
  const sim = new Sim(seed), r = sim.rand, newNode = (id) => new Node(sim, id, r.int(0, 100));
  const clock = new QuorumClock(sim, [0, 1, 2].map(newNode), { gather: true });
  const versions = [0], reads = [];
  let leader = newNode(3), leases = new Set(), ceiling = 0;
  const passLeases = () => { for (const { until } of leases) leader.forward(until); };

  const write = () => { if (rules.rowLeaseWrite) passLeases(); versions.push(leader.next()); };
  const changeLeader = () => {
    if (r.chance(0.5)) { if (rules.rowLeaseTransfer) passLeases(); ceiling = leader.read(); }
    leader = newNode(3); leases = new Set();
    leader.forward(Math.max(ceiling, versions.at(-1)));
  };
  const lock = () => {
    let reply, gathered;
    const finish = () => {
      if (reply === undefined || gathered === undefined) return;
      const ts = Math.max(gathered, reply.version);
      if (ts <= reply.until) reads.push({ ts, version: reply.version });
      sim.net(() => { if (rules.rowLeaseRelease) leader.forward(ts); leases.delete(reply); });
    };
    clock.gather(newNode(4), (ts) => { gathered = ts; finish(); }, 'gather');
    sim.net(() => {
      if (ceiling < leader.read()) ceiling = leader.read() + r.int(0, 200);
      const lease = { version: versions.at(-1), until: Math.min(sim.now + leader.skew + 150, rules.rowLeaseCeiling ? ceiling : Infinity) };
      leases.add(lease);
      sim.net(() => { reply = lease; finish(); });
    });
  };
  for (let i = 0; i < 20; i++) sim.at(r.int(0, 400), [lock, write, changeLeader][r.int(0, 2)]);
  sim.run(20000);
  const stale = reads.find(({ ts, version }) => versions.some((each) => version < each && each <= ts));
  return stale ? `a snapshot at ${stale.ts} used the overwritten version ${stale.version}` : null;
}
