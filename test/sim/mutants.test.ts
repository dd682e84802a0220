/**
 * Gives each mutant a directed test. Its scenario runs twice: clients must observe the right result with the rule
 * intact, and the violation with the rule broken. The searches with random workloads are in test/soak.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { RULES } from '../../base/sim-hooks/mutant.ts';
import { ROOT } from '../support/project-root.ts';
import { ACCESS } from './mutants/access.ts';
import { DEFINITIONS } from './mutants/definitions.ts';
import { CLOCKS_AND_LEASES } from './mutants/clocks-and-leases.ts';
import { COMMITS } from './mutants/commits.ts';
import { CONFIRMATIONS } from './mutants/confirmations.ts';
import { FEEDS } from './mutants/feeds.ts';
import { ISOLATION } from './mutants/isolation.ts';
import { REPLICAS } from './mutants/replicas.ts';
import type { Scenario } from './mutants/stage.ts';

/** A mutant has a scenario, or names the file in this folder that tests it both ways on the fixture of its feature. */
const DIRECTED_TESTS: Readonly<Record<Rule, Scenario | `${string}.test.ts`>> = {
  ...CLOCKS_AND_LEASES,
  ...CONFIRMATIONS,
  ...REPLICAS,
  ...ISOLATION,
  ...COMMITS,
  ...FEEDS,
  ...ACCESS,
  ...DEFINITIONS,
  'ADVISORY-1': 'advisory-locks.test.ts',
  'ADVISORY-1 early': 'advisory-locks.test.ts',
  'ADVISORY-2': 'advisory-locks.test.ts',
  'ADVISORY-3': 'advisory-deadlocks.test.ts',
  'ADVISORY-4': 'lost-advisory-locks.test.ts',
  'ADVISORY-4 removal': 'lost-advisory-locks.test.ts',
  'ADVISORY-5': 'lost-advisory-locks.test.ts',
  'ADVISORY-6': 'kept-locks.test.ts',
  'CLOCK-3': 'moves.test.ts',
  'CLOCK-6 overlap': 'commit-shortcuts.test.ts',
  'CLOCK-6': 'commit-shortcuts.test.ts',
  'CLOCK-8': 'delegated-rounds.test.ts',
  'CLOCK-7': 'commit-shortcuts.test.ts',
  'COORD-1': 'coord-leases.test.ts',
  'COORD-2': 'coord-locks.test.ts',
  'COORD-3': 'fencing.test.ts',
  'LEASE-6': 'quiescence.test.ts',
  'LEASE-7': 'gossip.test.ts',
  'NODE-2': 'gossip.test.ts',
  'NODE-3': 'starvation.test.ts',
  'NOTIFY-1': 'notifications.test.ts',
  'NOTIFY-1 commit': 'notifications.test.ts',
  'RANGE-4': 'moves.test.ts',
  'RANGE-6': 'forgotten-splits.test.ts',
  'RANGE-7': 'partition-groups.test.ts',
  'RANGE-8 move': 'parent-locks.test.ts',
  'RANGE-8': 'parent-locks.test.ts',
  'RANGE-9': 'large-value-crashes.test.ts',
  'RANGE-10': 'row-patches.test.ts',
  'TXN-49': 'split-table-locks.test.ts',
  'TXN-8 last vote': 'last-vote.test.ts',
  'TXN-12 last vote': 'last-vote.test.ts',
  'TXN-23 skipped': 'skip-locked-reads.test.ts',
  'TXN-29': 'opening-rounds.test.ts',
  'TXN-16 in flight': 'opening-rounds.test.ts',
  'TXN-16 prepared': 'opening-rounds.test.ts',
  'TXN-31 early read': 'opening-rounds.test.ts',
  'TXN-31': 'opening-rounds.test.ts',
  'TXN-32 nowait': 'commit-shortcuts.test.ts',
  'TXN-32': 'commit-shortcuts.test.ts',
  'TXN-5 own gather': 'commit-shortcuts.test.ts',
  'TXN-34 late': 'optimistic-locks.test.ts',
  'TXN-34 presumed': 'presumed-checks.test.ts',
  'TXN-1 commit': 'presumed-checks.test.ts',
  'TXN-37': 'sequence-leases.test.ts',
  'TXN-51': 'sequence-leases.test.ts',
  'TXN-51 expiry': 'sequence-leases.test.ts',
  'TXN-51 setval': 'sequence-leases.test.ts',
  'TXN-38 late commit': 'read-leases.test.ts',
  'TXN-38': 'read-leases.test.ts',
  'TXN-31 holders': 'first-round.test.ts',
  'TXN-31 first lock': 'first-round.test.ts',
  'TXN-52': 'now-and-snapshot.test.ts',
  'TXN-53': 'final-step.test.ts',
  'TXN-54': 'source-changes.test.ts',
  'TXN-60': 'pipeline-waits.test.ts',
  'TXN-61': 'added-columns.test.ts',
  'TXN-62': 'view-readers.test.ts',
  'TXN-63': 'seals.test.ts',
  'TXN-64': 'skipped-waits.test.ts',
  'TXN-48': 'copies.test.ts',
  'TXN-48 order': 'copies.test.ts',
  'XID-1': 'transaction-ids.test.ts',
};

describe.each(RULES)('the mutant %s', (rule) => {
  const directed = DIRECTED_TESTS[rule];
  if (typeof directed === 'string') {
    it(`is tested in ${directed}`, () => {
      const source = readFileSync(path.join(ROOT, 'test/sim', directed), 'utf8');
      expect(source).toContain('withBroken(');
      expect(source).toContain(`'${rule}'`);
    });
    return;
  }
  it(`has the effect: ${directed.violation}`, async () => {
    const { play, intact, broken } = directed;
    expect(broken).not.toEqual(intact);
    expect({ intact: await play(undefined), broken: await play(rule) }).toEqual({ intact, broken });
  });
});

it('shows the mutant RANGE-1 also if its reader has noticed the loss of its majority', async () => {
  const { play, broken } = REPLICAS['RANGE-1'];
  expect(await play('RANGE-1', 14_638_385)).toEqual(broken);
});

it('keeps the rule RANGE-1 also if the election outlasts the waiting read', async () => {
  const { play, intact } = REPLICAS['RANGE-1'];
  expect(await play(undefined, 1_076_642)).toEqual(intact);
});

it.each(['CLOCK-2', 'TXN-9'] as const)(
  'shows the mutant %s also after uncovered latest reads',
  async (rule) => {
    const { play, broken } = DIRECTED_TESTS[rule] as Scenario;
    expect(await play(rule, 7_984_820)).toEqual(broken);
  },
);
