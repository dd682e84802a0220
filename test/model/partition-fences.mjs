/**
 * Models of partitioned tables, which commit-protocol.mjs runs beside its own. They take atomic commits and validation
 * from that model as given.
 *
 * `checkPartitionFences` (RANGE-7): gateways cache the parent and each partition separately, and get no invalidations.
 * A transaction routes two keys through the parent. Whatever it relied on must be true when it commits.
 *
 * `checkParentLocks` (RANGE-8): gateways record shared locks in memory, and restart. Messages are delayed or lost. No
 * writer may run while a confirmed exclusive lock is held.
 */
import { Sim } from './sim.mjs';

export const FENCE_RULES = {
  fenceCopies: 'a new definition of the parent changes the fence of every partition (RANGE-7)',
  fenceMatches: 'a partition confirms its parent only if its copies of the definition and the bounds match the plan',
  fenceSiblings: 'a new or detached partition changes the fence of the default partition',
  fenceUnrouted: 'a statement that finds no partition for a key checks the fence of the parent',
  fenceReads: 'a change of the bounds or the definition invalidates earlier reads of the partition',
};

export const PARENT_LOCK_RULES = {
  parentClose: 'a notice of a conflicting lock closes the fast path of a gateway (RANGE-8)',
  parentProbe: 'a probe opens the fast path only if no notice arrived while it ran',
  parentConfirm: 'a lock counts as confirmed only if no gateway still has a writer',
  parentReplies: 'a lock counts as confirmed only with the replies of all gateways',
};

const KEYS = 3, DEFAULT = KEYS;

export function checkPartitionFences(seed, rules) {
  const sim = new Sim(seed), r = sim.rand;
  let violation = null;
  // Table `k` accepts the key `k` while it is attached. `readableFrom` is the last version that invalidated reads.
  let parent = { version: 1, definition: 1, attached: [0, DEFAULT] };
  const boundOf = ({ attached }, id) => (!attached.includes(id) ? null : id === DEFAULT ? attached.join() : id);
  const route = ({ attached }, key) => [key, DEFAULT].find((id) => attached.includes(id));
  const tables = Array.from({ length: KEYS + 1 }, (_, id) => ({ version: 1, readableFrom: 1, definition: 1, bound: boundOf(parent, id) }));
  const rewrite = (id, keepsReads) => {
    const version = tables[id].version + 1, readableFrom = keepsReads || !rules.fenceReads ? tables[id].readableFrom : version;
    tables[id] = { version, readableFrom, definition: parent.definition, bound: boundOf(parent, id) };
  };
  const changeSchema = () => {
    const id = r.int(0, KEYS), version = parent.version + 1, { attached } = parent, kind = r.int(0, 2);
    if (kind === 0) return rewrite(id, true);                          // a new index of one partition
    if (kind === 1) {
      parent = { ...parent, version, definition: version };
      if (rules.fenceCopies) for (const each of attached) rewrite(each, false);
      return;
    }
    parent = { ...parent, version, attached: attached.includes(id) ? attached.filter((each) => each !== id) : [...attached, id].sort() };
    rewrite(id, false);
    if (rules.fenceSiblings && id !== DEFAULT && attached.includes(DEFAULT)) rewrite(DEFAULT, false);
  };
  const caches = [0, 1].map(() => ({ parent, tables: [...tables] }));

  /** Plans from the cache, and has the leader check the fences. A mismatch refreshes that descriptor alone. */
  const statement = (cache, key, done) => {
    const planned = cache.parent, id = route(planned, key), table = cache.tables[id];
    const matches = table?.definition === planned.definition && table.bound === boundOf(planned, id);
    const checksParent = table ? rules.fenceMatches && !matches : rules.fenceUnrouted;
    sim.net(() => {
      if (checksParent && planned !== parent) cache.parent = parent;
      else if (table && table !== tables[id]) cache.tables[id] = tables[id];
      else return done({ key, id, table, planned, checksParent });
      sim.net(() => statement(cache, key, done));
    });
  };
  const commit = (uses) => {
    const isValid = ({ id, table, planned, checksParent }) => (!checksParent || planned === parent) && (!table || tables[id].readableFrom <= table.version);
    if (uses.every(isValid)) for (const { key, id, planned } of uses) {
      if (route(parent, key) !== id) violation ??= `key ${key} was routed to ${id} instead of ${route(parent, key)}`;
      if (planned.definition !== parent.definition) violation ??= `a commit used definition ${planned.definition} instead of ${parent.definition}`;
    }
  };
  const transaction = () => {
    const cache = caches[r.int(0, 1)], key = () => r.int(0, KEYS - 1);
    statement(cache, key(), (first) => sim.at(r.int(0, 60), () => statement(cache, key(), (second) => sim.net(() => commit([first, second])))));
  };
  for (let i = 0; i < 6; i++) sim.at(r.int(0, 1000), changeSchema);
  for (let i = 0; i < 12; i++) sim.at(r.int(0, 1000), transaction);
  sim.run(20000);
  return violation;
}

export function checkParentLocks(seed, rules) {
  const sim = new Sim(seed), r = sim.rand, send = (fn) => { if (!r.chance(0.05)) sim.net(fn); };
  const start = () => ({ isOpen: false, notices: 0, announcedUntil: 0, writers: new Set() });
  const gateways = [start(), start()], shares = new Set();
  let locker = null, violation = null;                                 // one transaction at a time awaits or holds the lock
  const tryShare = (writer) => !locker && shares.add(writer);
  const check = () => { if (locker?.isConfirmed && gateways.some(({ writers }) => writers.size)) violation ??= 'a writer ran under a confirmed lock'; };

  const write = (i, tries = 0) => {
    const gateway = gateways[i], { notices } = gateway, writer = {};
    if (gateway.isOpen) {
      gateway.writers.add(writer);
      check();
      return sim.at(r.int(5, 150), () => { gateway.writers.delete(writer); sim.net(() => shares.delete(writer)); });
    }
    if (tries > 0 || sim.now < gateway.announcedUntil) return;         // it takes an ordinary lock, which needs no model
    send(() => {
      const isFree = !locker;
      send(() => { gateway.isOpen = isFree && (!rules.parentProbe || gateway.notices === notices); if (gateways[i] === gateway) write(i, 1); });
    });
  };
  /** Calls `done` with whether all gateways have replied true, at the latest after a timeout. */
  const notify = (isGranted, done) => {
    let left = gateways.length, isDone = false;
    const finish = (result) => { if (!isDone) { isDone = true; done(result); } };
    sim.at(200, () => finish(!rules.parentReplies));
    for (const i of gateways.keys()) send(() => {
      const gateway = gateways[i];
      if (rules.parentClose) gateway.isOpen = false;
      gateway.notices++;
      gateway.announcedUntil = isGranted ? 0 : sim.now + r.int(0, 60);  // safety must not depend on this time
      if (!isGranted) for (const writer of gateway.writers) send(() => { if (gateway.writers.has(writer)) tryShare(writer); });
      const reply = !isGranted || !rules.parentConfirm || gateway.writers.size === 0;
      send(() => { if (!reply || !--left) finish(reply); });
    });
  };
  const lock = () => notify(false, () => sim.net(() => {
    if (locker) return;
    const own = (locker = {});
    const wait = () => {
      if (shares.size) return sim.at(5, wait);
      sim.net(() => notify(true, (isConfirmed) => { own.isConfirmed = isConfirmed; check(); sim.at(r.int(10, 150), () => { locker = null; }); }));
    };
    wait();
  }));
  for (let i = 0; i < 30; i++) sim.at(r.int(0, 1000), () => write(r.int(0, 1)));
  for (let i = 0; i < 4; i++) sim.at(r.int(0, 1000), lock);
  sim.at(r.int(0, 1000), () => { gateways[0] = start(); });
  sim.at(r.int(0, 1000), () => shares.clear());                        // the leader fails, and the exclusive lock is requested again
  sim.run(20000);
  return violation;
}
