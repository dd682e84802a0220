/**
 * Mutation tests of the protocol's rules. With a rule broken, the simulator's checkers must find the kind of violation
 * that the rule prevents, on a seed that passes with the rule intact. The golden script that explains the rule must
 * produce different output. The manual lists the rules that no workload tests yet.
 *
 * The first seed tried is one that is known to have found the violation. A change in timing gives that seed a different
 * run, so the search goes on through the following seeds, and prints the one to start from.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { SHORTCUTS } from '../../base/shortcuts.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { Reshape } from '../../src/app/sim/reshaper.ts';
import type { SimulationOptions } from '../../src/app/sim/simulation.ts';
import { THINK_MIN_MS, simulate } from '../../src/app/sim/simulation.ts';
import { WORKLOADS } from '../../src/app/sim/workloads/index.ts';
import { TXN_SCRIPTS, txnInterpreter } from '../golden/txn/txn-interpreter.ts';
import type { Interpreter } from '../support/goldenscript.ts';
import { runScript } from '../support/goldenscript.ts';
import { ROOT } from '../support/project-root.ts';
import type { Fault } from '../../src/app/sim/fault-kinds.ts';

/** Some violations show in only one of about forty seeds. */
const SEEDS_MAX = 300;
/** A search gives up after this many failures of another kind. */
const OTHER_FAILURES_MAX = 10;
const SEARCH_TIMEOUT_MS = 1_800_000;
const MINUTES = 0.25;
const CALM_MS = 2000;

interface Attack {
  readonly rule: Rule;
  readonly workloads: readonly string[];
  /** The faults to inject. If omitted, the seed chooses them. */
  readonly faults?: readonly Fault[];
  readonly reshapes?: readonly Reshape[];
  /** A longer client think time, which makes the run cheaper. Set it where the violation is still found. */
  readonly thinkMs?: number;
  /** A shorter run, for the same reason. */
  readonly minutes?: number;
  readonly nodes?: number;
  readonly settings?: Partial<NodeSettings>;
  readonly seed: number;
}

const SLOW = 400;
const BRIEF = { thinkMs: 100, minutes: 0.08 };
const ALL = ['bank', 'lists', 'registers'];
const TWO = ['lists', 'registers'];
const PREDICATES = { workloads: ['predicates'], faults: [], minutes: 0.05 };
const TALLIES = { workloads: ['tallies'], faults: [], minutes: 0.03 };
const COORD = { workloads: ['coord'], faults: [], thinkMs: 300, minutes: 0.1 };
/** Five nodes, so that a range's replicas can move and differ from the acceptors. The feeds bring their own writer. */
const MOVING = { workloads: [], nodes: 5, reshapes: ['move'] } as const;
const ATTACKS: readonly Attack[] = [
  {
    rule: 'BACKUP-1',
    workloads: [],
    faults: [],
    settings: { retentionMs: 1000, historyMs: 1000 },
    thinkMs: 1500,
    minutes: 0.3,
    seed: 18,
  },
  { rule: 'CLOCK-2', workloads: ['registers'], faults: ['isolation'], thinkMs: SLOW, seed: 101 },
  { rule: 'CLOCK-4', workloads: ['registers'], faults: ['clock jump', 'transfer'], seed: 1 },
  {
    rule: 'CLOCK-5',
    workloads: ['many-readers'],
    faults: ['suspend and isolate'],
    thinkMs: 100,
    minutes: 0.1,
    seed: 26,
  },
  { rule: 'COORD-1', ...COORD, faults: ['isolation', 'slow links'], seed: 8 },
  { rule: 'COORD-2', ...COORD, seed: 3 },
  { rule: 'COORD-3', ...COORD, seed: 4 },
  { rule: 'ENGINE-5', workloads: ALL, faults: ['flipped entry', 'all down'], seed: 37 },
  { rule: 'ETCD-1', workloads: ['etcd'], faults: [], thinkMs: 300, minutes: 0.02, seed: 2 },
  { rule: 'FEED-1', workloads: ['bank'], faults: [], thinkMs: SLOW, seed: 2 },
  { rule: 'FEED-2', workloads: [], faults: ['hidden transfer'], seed: 1 },
  { rule: 'FEED-3', ...MOVING, faults: ['slow outbound links'], seed: 10 },
  { rule: 'FEED-4', workloads: [], faults: ['shuffle'], seed: 1 },
  { rule: 'FEED-5', workloads: ['table-changes'], faults: [], seed: 2 },
  { rule: 'FEED-6', workloads: [], faults: [], settings: { retentionMs: 1000 }, seed: 1 },
  { rule: 'FEED-7', workloads: ['table-changes'], faults: [], seed: 1 },
  { rule: 'FEED-8', ...MOVING, faults: ['shuffle'], seed: 1 },
  { rule: 'SCHEMA-1', workloads: ['rewrites'], faults: [], minutes: 0.05, seed: 1 },
  { rule: 'SLOT-1', workloads: ['slots'], faults: [], minutes: 0.05, seed: 2 },
  { rule: 'SUB-1', workloads: ['subscription'], faults: [], thinkMs: 100, minutes: 0.03, seed: 9 },
  { rule: 'LEASE-1', workloads: ['queues'], faults: ['crash after commit'], seed: 7 },
  { rule: 'LEASE-2', workloads: ['many-readers'], faults: ['transfer and isolate'], seed: 20 },
  { rule: 'LEASE-3', workloads: ['bank'], faults: ['split'], ...BRIEF, seed: 20 },
  { rule: 'LEASE-4', workloads: ['stale-reads'], faults: ['suspend and isolate'], seed: 29 },
  {
    rule: 'NODE-1',
    workloads: ['registers', 'bank'],
    faults: ['lost disk', 'older disk'],
    thinkMs: SLOW,
    seed: 3,
  },
  { rule: 'RANGE-1', workloads: ['pairs'], faults: ['isolate fast clock'], seed: 24 },
  {
    rule: 'RANGE-2',
    workloads: ['bank'],
    faults: ['split', 'crash after commit'],
    ...BRIEF,
    seed: 22,
  },
  {
    rule: 'RANGE-3',
    workloads: ['bank'],
    faults: ['split'],
    reshapes: ['merge'],
    thinkMs: SLOW,
    seed: 51,
  },
  { rule: 'RANGE-5', workloads: ['bank'], faults: ['flipped value'], thinkMs: SLOW, seed: 1 },
  {
    rule: 'TXN-1',
    workloads: TWO,
    faults: ['clock jump', 'isolation', 'transfer'],
    thinkMs: SLOW,
    seed: 101,
  },
  { rule: 'TXN-2', workloads: ALL, thinkMs: SLOW, minutes: 0.08, seed: 57 },
  { rule: 'TXN-3', workloads: ALL, thinkMs: SLOW, seed: 49 },
  { rule: 'TXN-4', workloads: ALL, seed: 1 },
  { rule: 'TXN-5', workloads: ['reversals'], faults: ['slow inbound links', 'shuffle'], seed: 50 },
  { rule: 'TXN-6', workloads: ['queues'], faults: ['transfer and isolate'], seed: 21 },
  { rule: 'TXN-7', workloads: ALL, thinkMs: SLOW, minutes: 0.08, seed: 7 },
  { rule: 'TXN-8', workloads: ALL, thinkMs: SLOW, minutes: 0.08, seed: 24 },
  { rule: 'TXN-9', workloads: ['stale-reads'], faults: ['isolation'], seed: 8 },
  { rule: 'TXN-10', workloads: ['batches'], faults: ['stuck link'], seed: 87 },
  {
    rule: 'TXN-11',
    workloads: ['bank', 'registers'],
    faults: ['coordinator crash', 'lost frames'],
    ...BRIEF,
    seed: 15,
  },
  { rule: 'TXN-12', workloads: ['batches'], faults: ['stuck link', 'shuffle'], seed: 42 },
  { rule: 'TXN-13', workloads: ['registers'], faults: ['shuffle'], minutes: 0.1, seed: 4 },
  { rule: 'TXN-15', workloads: ['pipelining'], faults: [], seed: 1 },
  {
    rule: 'TXN-16',
    workloads: ['lists'],
    faults: ['slow disk', 'clogged link'],
    thinkMs: 200,
    minutes: 0.08,
    seed: 8,
  },
  { rule: 'TXN-17', workloads: ALL, seed: 2 },
  { rule: 'TXN-18', workloads: ['foreign-keys'], seed: 18 },
  {
    rule: 'TXN-19',
    workloads: ['historical-reads'],
    faults: ['isolation', 'transfer'],
    thinkMs: 100,
    minutes: 0.1,
    seed: 59,
  },
  { rule: 'TXN-20 old row', ...PREDICATES, seed: 8 },
  { rule: 'TXN-20 in flight', ...PREDICATES, seed: 69 },
  { rule: 'TXN-20 used column', ...PREDICATES, seed: 8 },
  { rule: 'TXN-21', ...PREDICATES, seed: 11 },
  { rule: 'TXN-21 nextval', ...PREDICATES, seed: 5 },
  { rule: 'TXN-22', ...PREDICATES, seed: 3 },
  { rule: 'TXN-23', ...TALLIES, seed: 1 },
  { rule: 'TXN-24', ...TALLIES, seed: 1 },
];

const STALE_READ = /^G[\w-]+-realtime: /m;
const ANOMALY = /^NOT strictly serializable$/m;
/** In runs with both `bank` and a recorded history, either check can be the first to fail. */
const ANOMALY_OR_BANK = /^NOT strictly serializable$|^bank: /m;
const FEED_GAP = /^a feed from \d+ to \d+ delivered |after a feed had resolved/;
const NO_SERIAL_ORDER = /^predicates: no serial order/;
/** The failure that each broken rule must cause. */
const VIOLATIONS: Partial<Record<Rule, RegExp>> = {
  'BACKUP-1': /has a hole after/,
  'CLOCK-2': STALE_READ,
  'CLOCK-4': /above the limit that the wall clocks allow/,
  'CLOCK-5': STALE_READ,
  'COORD-1': /^lease \d+ ended at .* had promised/,
  'COORD-2': /has a row of an ended lease/,
  'COORD-3': /^a fenced write committed .* outside its grant/,
  'ENGINE-5': /store different MVCC versions/,
  'ETCD-1': /^the response to /,
  'FEED-1': FEED_GAP,
  'FEED-2': FEED_GAP,
  'FEED-3': /before it was published/,
  'FEED-4': FEED_GAP,
  'FEED-5': FEED_GAP,
  'FEED-6': /above the protection at|^a protected feed failed/,
  'FEED-7': /^row feed: the schema version/,
  'FEED-8': FEED_GAP,
  'SCHEMA-1': /^rewrites: /,
  'SLOT-1': /^slot \w+ at \S+ sent\n/,
  'SUB-1': /^the subscriber('s balances differ| has)/,
  'LEASE-1': /transferred locks require an empty lock table|^queues: /,
  'LEASE-2': STALE_READ,
  'LEASE-3': /^bank: /,
  'LEASE-4': STALE_READ,
  'NODE-1': /was committed in term .* is not in the log/,
  'RANGE-1': /^pairs: one snapshot read/,
  'RANGE-2': /^bank: /,
  'RANGE-3': /^bank: /,
  'RANGE-5': /part of the data is not available|state is damaged/,
  'TXN-1': STALE_READ,
  'TXN-2': ANOMALY_OR_BANK,
  'TXN-3': ANOMALY_OR_BANK,
  'TXN-4': ANOMALY_OR_BANK,
  'TXN-5': STALE_READ,
  'TXN-6': /^queues: /,
  'TXN-7': ANOMALY_OR_BANK,
  'TXN-8': ANOMALY_OR_BANK,
  'TXN-9': STALE_READ,
  'TXN-10': /^batches: batch \d+ has/,
  'TXN-11': /^G1a: |^bank: /m,
  'TXN-12': /^batches: batch \d+ has/,
  'TXN-13': ANOMALY,
  'TXN-15': /pipelined statements finished out of order|^pipelining: /,
  'TXN-16': ANOMALY,
  'TXN-17': ANOMALY_OR_BANK,
  'TXN-18': /^foreign-keys: .* which does not exist/,
  'TXN-19': /^historical-reads: /,
  'TXN-20 old row': NO_SERIAL_ORDER,
  'TXN-20 in flight': NO_SERIAL_ORDER,
  'TXN-20 used column': NO_SERIAL_ORDER,
  'TXN-21': NO_SERIAL_ORDER,
  'TXN-21 nextval': /drew a different value from a sequence/,
  'TXN-23': /^tallies: tally/,
  'TXN-24': /^tallies: tally/,
  'TXN-22': NO_SERIAL_ORDER,
};

/** For each rule, a script of test/golden/txn and an output line that appears only when the rule is broken. */
const STORIES: readonly (readonly [Rule, string, string])[] = [
  ['RANGE-2', 'split', 'ann: quince 10'],
  ['TXN-1', 'snapshot-read', 'ann -> A: read apple at t1'],
  ['TXN-2', 'snapshot-read', 'ann -> A: read apple at t2'],
  ['TXN-3', 'latest-read', '20  A -> ann: apple = 10'],
  ['TXN-4', 'snapshot-read', '20  P -> ben: pear = 9, quince = 10'],
  ['TXN-5', 'latest-read', 'the trace never showed: A gathers'],
  ['TXN-6', 'lock-lost', "A proposes ann's prepare at t3: has locked apple"],
  ['TXN-7', 'conflict-reported', "A proposes ann's prepare at t3: has read apple"],
  ['TXN-8', 'lost-reply', '8045  ann -> A: the transaction is aborted'],
  ['TXN-9', 'one-range', '20  ann: COMMIT'],
  ['TXN-10', 'coordinator-dies', '3538  P -> node 1: aborted'],
  ['TXN-11', 'lost-reply', '8045  ann: ERROR 40001'],
  ['TXN-13', 'conflict-retried', "A proposes ann's commit at t5: apple = 0, banana = 0"],
  ['TXN-14', 'write-skew', "A proposes ben's prepare at t5: apple = 0"],
  ['TXN-15', 'pipelined', "A proposes ann's commit at t3: banana = 1"],
  ['TXN-16', 'follower-read', ' 0  ann: apple 10, banana 10'],
  ['TXN-17', 'deferred', '60  A -> ann: committed at t6'],
  ['TXN-18', 'foreign-key', "A proposes ann's prepare at t5: has read the existence of banana"],
];

/**
 * Runs a golden script with `rule` broken once the cluster has started. Returns its output, or the error that stopped
 * it.
 */
async function replayed(script: string, rule: Rule): Promise<string> {
  const interpret = txnInterpreter();
  const run: Interpreter = (command) =>
    command.name === 'cluster'
      ? interpret(command)
      : withBroken(rule, async () => interpret(command));
  return runScript(script, run, TXN_SCRIPTS).catch((error: unknown) => String(error));
}

/**
 * The shortcuts would often bypass the broken rule, and each change to one would make the seeds drift. Their own mutants
 * have directed tests.
 */
const PLAIN_PROTOCOL = { shortcutsOff: SHORTCUTS };

/** Workloads keep state, so each run needs new options. */
function optionsOf(attack: Attack, seed: number): SimulationOptions {
  const { rule, workloads, faults, reshapes = [], nodes, settings } = attack;
  return {
    seed,
    thinkMs: attack.thinkMs ?? THINK_MIN_MS,
    minutes: attack.minutes ?? MINUTES,
    calmMs: CALM_MS,
    workloads: workloads.flatMap((name) => WORKLOADS[name]?.() ?? []),
    faults,
    reshapes,
    nodes,
    settings: { ...PLAIN_PROTOCOL, ...settings },
    hasFeeds: /^(FEED|SLOT)/.test(rule),
    hasBackups: rule.startsWith('BACKUP'),
  };
}

async function expectViolation(attack: Attack): Promise<void> {
  const { rule, seed: first } = attack;
  const violation = must(VIOLATIONS[rule], `add the violation of ${rule} to VIOLATIONS`);
  const others: string[] = [];
  for (let seed = first; seed < first + SEEDS_MAX; seed++) {
    const options = optionsOf(attack, seed);
    const { failure, failedAtMs = Infinity } = await withBroken(rule, () => simulate(options));
    if (failure === undefined) continue;
    // The control run only needs to get past the time of the failure.
    const minutes = Math.min(options.minutes, failedAtMs / 60_000);
    const control = await simulate({ ...optionsOf(attack, seed), minutes });
    expect(control.failure, `seed ${seed} fails with ${rule} intact`).toBeUndefined();
    if (violation.test(failure)) {
      if (seed > first) console.log(`The search for ${rule} is faster with seed: ${seed}`);
      return;
    }
    others.push(`seed ${seed}: ${failure.split('\n')[0]}`);
    if (others.length === OTHER_FAILURES_MAX) break;
  }
  expect.fail([`no seed breaks ${rule} with ${violation}`, ...others].join('\n'));
}

describe('the simulator detects a broken protocol rule', () => {
  it.each(ATTACKS)('$rule', expectViolation, SEARCH_TIMEOUT_MS);

  it.each(STORIES)('%s, in scenario %s', async (rule, name, step) => {
    const script = readFileSync(path.join(ROOT, `test/golden/txn/${name}.txt`), 'utf8');
    expect(script).not.toContain(step);
    expect(await replayed(script, rule)).toContain(step);
  });
});
