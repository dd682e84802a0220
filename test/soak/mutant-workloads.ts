/** The workloads and faults that are most likely to expose each mutant. */
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import type { Fault } from '../../src/app/sim/fault-kinds.ts';
import type { Reshape } from '../../src/app/sim/reshaper.ts';

interface Search {
  readonly workloads: readonly string[];
  /** The faults to inject. If omitted, the seed chooses them. */
  readonly faults?: readonly Fault[];
  readonly reshapes?: readonly Reshape[];
  /** A longer client think time, which makes the run cheaper. Set it where the violation is still found. */
  readonly thinkMs?: number;
  /** A shorter run, for the same reason. */
  readonly minutes?: number;
  readonly nodes?: number;
  readonly joining?: number;
  readonly settings?: Partial<NodeSettings>;
  /** The failure that the broken rule is expected to cause. */
  readonly violation: RegExp;
}

const STALE_READ = /^G[\w-]+-realtime: /m;
const ANOMALY = /^NOT strictly serializable$/m;
/** In runs with both `bank` and a recorded history, either check can be the first to fail. */
const ANOMALY_OR_BANK = /^NOT strictly serializable$|^bank: /m;
const FEED_GAP = /^a feed from \d+ to \d+ delivered |after a feed had resolved/;
const NO_SERIAL_ORDER = /^predicates: no serial order/;

const LEASES = { settings: { usesLeases: true } };
const SLOW = 400;
const BRIEF = { thinkMs: 100, minutes: 0.08 };
const ALL = ['bank', 'lists', 'registers'];
const TWO = ['lists', 'registers'];
const PREDICATES = { workloads: ['predicates'], faults: [], minutes: 0.05 };
const TALLIES = { workloads: ['tallies'], faults: [], minutes: 0.03 };
const COORD = { workloads: ['coord'], faults: [], thinkMs: 300, minutes: 0.1 };
/** Five nodes, so that a range's replicas can move and differ from the acceptors. The feeds bring their own writer. */
const MOVING = { workloads: [], nodes: 5, reshapes: ['move'] } as const;

/** The seed chooses the workloads and faults for a mutant that is not listed. */
export const SEARCHES: Partial<Record<Rule, Search>> = {
  'ACCESS-1': {
    workloads: ['privileges'],
    faults: ['one-way cut', 'pair cut', 'stuck link'],
    nodes: 3,
    thinkMs: 300,
    violation: /^privileges: /m,
  },
  'CLOCK-8': { workloads: TWO, nodes: 3, joining: 7, reshapes: ['move'], violation: ANOMALY },
  'BACKUP-1': {
    workloads: [],
    faults: [],
    settings: { retentionMs: 1000, historyMs: 1000 },
    thinkMs: 1500,
    minutes: 0.3,
    violation: /has a hole after/,
  },
  'CLOCK-2': {
    workloads: ['registers'],
    faults: ['isolation'],
    thinkMs: SLOW,
    violation: STALE_READ,
  },
  'CLOCK-4': {
    workloads: ['registers'],
    faults: ['clock jump', 'transfer'],
    violation: /above the limit that the wall clocks allow/,
  },
  'CLOCK-5': {
    ...LEASES,
    workloads: ['many-readers'],
    faults: ['suspend and isolate'],
    thinkMs: 100,
    minutes: 0.1,
    violation: STALE_READ,
  },
  'COORD-1': {
    ...COORD,
    faults: ['isolation', 'slow links'],
    violation: /^lease \d+ ended at .* had promised/,
  },
  'COORD-2': { ...COORD, violation: /has a row of an ended lease/ },
  'COORD-3': { ...COORD, violation: /^a fenced write committed .* outside its grant/ },
  'ENGINE-5': {
    workloads: ALL,
    faults: ['flipped entry', 'all down'],
    violation: /store different MVCC versions/,
  },
  'ETCD-1': {
    workloads: ['etcd'],
    faults: [],
    thinkMs: 300,
    minutes: 0.02,
    violation: /^the response to /,
  },
  'FEED-1': { workloads: ['bank'], faults: [], thinkMs: SLOW, violation: FEED_GAP },
  'FEED-2': { workloads: [], faults: ['hidden transfer'], violation: FEED_GAP },
  'FEED-3': { ...MOVING, faults: ['slow outbound links'], violation: /before it was published/ },
  'FEED-4': { workloads: [], faults: ['shuffle'], violation: FEED_GAP },
  'FEED-5': { workloads: ['table-changes'], faults: [], violation: FEED_GAP },
  'FEED-6': {
    workloads: [],
    faults: [],
    settings: { retentionMs: 1000 },
    violation: /above the protection at|^a protected feed failed/,
  },
  'FEED-7': {
    workloads: ['table-changes'],
    faults: [],
    violation: /^row feed: the schema version/,
  },
  'FEED-8': { ...MOVING, faults: ['shuffle'], violation: FEED_GAP },
  'SCHEMA-1': { workloads: ['rewrites'], faults: [], minutes: 0.05, violation: /^rewrites: / },
  'SLOT-1': {
    workloads: ['slots'],
    faults: [],
    minutes: 0.05,
    violation: /^slot \w+ at \S+ sent\n/,
  },
  'SUB-1': {
    workloads: ['subscription'],
    faults: [],
    thinkMs: 100,
    minutes: 0.03,
    violation: /^the subscriber('s balances differ| has)/,
  },
  'LEASE-1': {
    workloads: ['queues'],
    faults: ['crash after commit'],
    violation: /transferred locks require an empty lock table|^queues: /,
  },
  'LEASE-2': {
    ...LEASES,
    workloads: ['many-readers'],
    faults: ['transfer and isolate'],
    violation: STALE_READ,
  },
  'LEASE-3': { workloads: ['bank'], faults: ['split'], ...BRIEF, violation: /^bank: / },
  'READ-1': { workloads: ['many-readers'], faults: ['frozen machine'], violation: STALE_READ },
  'LEASE-4': {
    ...LEASES,
    workloads: ['stale-reads'],
    faults: ['suspend and isolate'],
    violation: STALE_READ,
  },
  'NODE-1': {
    workloads: ['registers', 'bank'],
    faults: ['lost disk', 'older disk'],
    thinkMs: SLOW,
    violation: /was committed in term .* is not in the log/,
  },
  'RANGE-1': {
    workloads: ['pairs'],
    faults: ['isolate fast clock'],
    violation: /^pairs: one snapshot read/,
  },
  'RANGE-2': {
    workloads: ['bank'],
    faults: ['split', 'crash after commit'],
    ...BRIEF,
    violation: /^bank: /,
  },
  'RANGE-3': {
    workloads: ['bank'],
    faults: ['split'],
    reshapes: ['merge'],
    thinkMs: SLOW,
    violation: /^bank: /,
  },
  'RANGE-5': {
    workloads: ['bank'],
    faults: ['flipped value'],
    thinkMs: SLOW,
    violation: /part of the data is not available|state is damaged/,
  },
  'TXN-1': {
    workloads: TWO,
    faults: ['clock jump', 'isolation', 'transfer'],
    thinkMs: SLOW,
    violation: STALE_READ,
  },
  'TXN-2': { workloads: ALL, thinkMs: SLOW, minutes: 0.08, violation: ANOMALY_OR_BANK },
  'TXN-3': { workloads: ALL, thinkMs: SLOW, violation: ANOMALY_OR_BANK },
  'TXN-4': { workloads: ALL, violation: ANOMALY_OR_BANK },
  'TXN-5': {
    workloads: ['reversals'],
    faults: ['slow inbound links', 'shuffle'],
    violation: STALE_READ,
  },
  'TXN-6': { workloads: ['queues'], faults: ['transfer and isolate'], violation: /^queues: / },
  'TXN-7': { workloads: ALL, thinkMs: SLOW, minutes: 0.08, violation: ANOMALY_OR_BANK },
  'TXN-8': { workloads: ALL, thinkMs: SLOW, minutes: 0.08, violation: ANOMALY_OR_BANK },
  'TXN-9': { workloads: ['stale-reads'], faults: ['isolation'], violation: STALE_READ },
  'TXN-11 marker': {
    workloads: ['batches'],
    faults: ['stuck link'],
    violation: /^batches: batch \d+ has/,
  },
  'TXN-11': {
    workloads: ['bank', 'registers'],
    faults: ['coordinator crash', 'lost frames'],
    ...BRIEF,
    violation: /^G1a: |^bank: /m,
  },
  'TXN-12': {
    workloads: ['batches'],
    faults: ['stuck link', 'shuffle'],
    violation: /^batches: batch \d+ has/,
  },
  'TXN-13': { workloads: ['registers'], faults: ['shuffle'], minutes: 0.1, violation: ANOMALY },
  'TXN-15': {
    workloads: ['pipelining'],
    faults: [],
    violation: /pipelined statements finished out of order|^pipelining: /,
  },
  'TXN-16': {
    workloads: ['lists'],
    faults: ['slow disk', 'clogged link'],
    thinkMs: 200,
    minutes: 0.08,
    violation: ANOMALY,
  },
  'TXN-34 deferred': { workloads: ALL, violation: ANOMALY_OR_BANK },
  'TXN-18': { workloads: ['foreign-keys'], violation: /^foreign-keys: .* which does not exist/ },
  'TXN-19': {
    workloads: ['historical-reads'],
    faults: ['isolation', 'transfer'],
    thinkMs: 100,
    minutes: 0.1,
    violation: /^historical-reads: /,
  },
  'TXN-20 old row': { ...PREDICATES, violation: NO_SERIAL_ORDER },
  'TXN-20 in flight': { ...PREDICATES, violation: NO_SERIAL_ORDER },
  'TXN-20 used column': { ...PREDICATES, violation: NO_SERIAL_ORDER },
  'TXN-21': { ...PREDICATES, violation: NO_SERIAL_ORDER },
  'TXN-21 nextval': { ...PREDICATES, violation: /drew a different value from a sequence/ },
  'TXN-22': { ...PREDICATES, violation: NO_SERIAL_ORDER },
  'TXN-23': { ...TALLIES, violation: /^tallies: tally/ },
  'TXN-34 presumed': { workloads: ['inserts'], faults: [], ...BRIEF, violation: /^inserts: / },
  'XID-1': { workloads: ['outbox'], thinkMs: 100, violation: /^outbox: / },
};

/** The mutants that the SQL checker searches for too, each with a theme. */
export const CHECKER_THEMES: Partial<Record<Rule, string>> = {
  'TXN-23': 'jobs',
  'TXN-27': 'serial-ledger',
};
