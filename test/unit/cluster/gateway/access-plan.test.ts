/** The table of access plans, the rules that hold for all inputs, and the snapshots at which a first reply is valid. */
import { expect, it } from 'vitest';
import type { Timestamp } from '../../../../base/timestamp.ts';
import type {
  Access,
  FirstAccess,
  ReadAccess,
  WriteAccess,
} from '../../../../cluster/gateway/access/access-plan.ts';
import { PLANS, describePlan, planAccess } from '../../../../cluster/gateway/access/access-plan.ts';
import { snapshotFor } from '../../../../cluster/gateway/access/validity.ts';
import { LeaderForecasts } from '../../../../cluster/gateway/reads/leader-forecast.ts';
import type { NodeId } from '../../../../base/ids.ts';

/** By default, the gateway follows one of several ranges on three nodes, and has learned nothing. */
function first(request: FirstAccess['request'], ...facts: Partial<FirstAccess>[]): FirstAccess {
  const usual: FirstAccess = {
    kind: 'first',
    request,
    leader: 'remote',
    isOnlyRange: false,
    isMajority: true,
    replica: 'follower',
    holdsEveryLease: false,
    hasRounds: true,
    clock: 'idle',
    expectsRemoteReads: true,
    expectsReadsAfterLock: false,
    expectsEarlySuccess: true,
    expectsOpenRanges: false,
  };
  return Object.assign(usual, ...facts);
}

function write(...facts: Partial<WriteAccess>[]): WriteAccess {
  const usual: WriteAccess = {
    kind: 'write',
    leader: 'remote',
    isOnlyRange: false,
    isMajority: true,
    expectsReadsAfterLock: true,
    hasSnapshot: true,
    isModeOptimistic: true,
    mayBeOptimistic: true,
    earlierLocks: 'none',
    isInOneRange: true,
    needsLeader: false,
  };
  return Object.assign(usual, ...facts);
}

const read = (closure: ReadAccess['closure'], isLed = false): ReadAccess => ({
  kind: 'read',
  closure,
  isLed,
});
const LED = { leader: 'here', replica: 'leader', isMajority: false } as const;
const FAR = { replica: 'none', isMajority: false } as const;
const ONE = { isOnlyRange: true };
const ALONE = { expectsRemoteReads: false };
const BUSY = { expectsEarlySuccess: false };
const OFF = { hasRounds: false };
const NEW = { hasSnapshot: false };

/** The access, its plan, and the plan's `snapshot`, `readsAt` and `waitsFor` or `reserves`. */
const TABLE: readonly [Access, keyof typeof PLANS, string][] = [
  [first('read', LED, { holdsEveryLease: true }), 'ownClock', 'own clock//'],
  [first('read', LED, ONE), 'clockOnly', 'clock round//'],
  [first('read', FAR, ONE, { leader: 'unknown' }), 'clockOnly', 'clock round//'],
  [first('none', OFF), 'clockOnly', 'clock round//'],
  [first('read', LED, ALONE), 'clockForLocalReads', 'clock round//'],
  [first('read', FAR, BUSY, ALONE), 'clockBeforeRead', 'clock round//'],
  [first('read'), 'roundForReplica', 'opening round//closing'],
  [first('several', ALONE), 'roundForReplica', 'opening round//closing'],
  [first('read', ONE, { expectsOpenRanges: true }), 'roundForReplica', 'opening round//closing'],
  [first('none'), 'roundForLaterReads', 'opening round//'],
  [first('read', LED), 'roundForLaterReads', 'opening round//'],
  [first('read', FAR, BUSY), 'roundBeforeRead', 'opening round//'],
  [first('read', ONE), 'readAsGather', 'request/leader/'],
  [first('read', OFF), 'readAsGather', 'request/leader/'],
  [first('read', ALONE, { replica: 'none' }), 'onlyRead', 'request/leader/'],
  [first('read', FAR), 'earlyRead', 'both/leader/'],
  [first('lock', ONE), 'lockAsGather', 'request/leader/locks'],
  [first('lock', ONE, { expectsReadsAfterLock: true }), 'lockBesideClosing', 'both/leader/locks'],
  [{ kind: 'lone lock', isClosed: true }, 'skippedWait', '//'],
  [{ kind: 'lone lock', isClosed: false }, 'lockForValues', '/leader/locks'],
  [first('lock', ALONE), 'onlyLock', 'request/leader/locks'],
  [first('lock', BUSY), 'lockBesideRound', 'both/leader/locks'],
  [first('lock', FAR), 'earlyLock', 'both/leader/locks'],
  [first('lock', FAR, { clock: 'shared' }), 'earlyLock', 'both/leader/locks'],
  [
    first('lock', FAR, ALONE, { clock: 'shared' }),
    'lockBesideClock',
    'clock and request/leader/locks',
  ],
  [first('lock', FAR, { clock: 'crowded' }), 'lockBesideClock', 'clock and request/leader/locks'],
  [first('read', FAR, { clock: 'crowded' }), 'clockInCrowd', 'clock round//'],
  [first('read', { clock: 'crowded' }), 'clockInCrowd', 'clock round//'],
  [first('lock', LED), 'lockAfterSnapshot', '/leader/locks'],
  [first('lock', FAR, OFF), 'lockAfterSnapshot', '/leader/locks'],
  [first('lock', FAR, BUSY), 'lockAfterBackoff', '/leader/locks'],
  [read('past', true), 'pastRead', '/replica/'],
  [read('closed'), 'closedRead', '/replica/'],
  [read('closable'), 'closingRead', '/replica/closing'],
  [read('open', true), 'ledRead', '/leader/'],
  [read('open'), 'openRead', '/leader/'],
  [read('no replica'), 'remoteRead', '/leader/'],
  [write(), 'optimistic', '//'],
  [write({ earlierLocks: 'same', isModeOptimistic: false }), 'optimistic', '//'],
  [write({ leader: 'here', earlierLocks: 'unconfirmed' }), 'optimistic', '//'],
  [write({ needsLeader: true, isInOneRange: false }), 'optimistic', '//'],
  [write(NEW), 'lockBesideReads', '//locks'],
  [write(NEW, ONE), 'lockBeforeReads', '//locks'],
  [write(NEW, ONE, { expectsReadsAfterLock: false }), 'lockAndRead', '/leader/locks'],
  [write({ leader: 'here' }), 'lockDirectly', '/leader/locks'],
  [write({ leader: 'unknown' }), 'lockDirectly', '/leader/locks'],
  [write({ isModeOptimistic: false }), 'lockByMode', '/leader/locks'],
  [write({ mayBeOptimistic: false }), 'lockByTransaction', '/leader/locks'],
  [write({ needsLeader: true }), 'lockForValues', '/leader/locks'],
  [{ kind: 'prefetch', isOnlyRange: false, hasRounds: true }, 'earlyPrefetch', '/leader/'],
  [{ kind: 'prefetch', isOnlyRange: true, hasRounds: true }, 'noPrefetch', '//'],
  [{ kind: 'prefetch', isOnlyRange: false, hasRounds: false }, 'noPrefetch', '//'],
  [{ kind: 'presumed', nodeCount: 3 }, 'prepareAsGather', 'request//'],
  [{ kind: 'presumed', nodeCount: 4 }, 'clockBeforePrepare', 'clock round//'],
];

it.each(TABLE)('plans row %# of the table', (access, name, steps) => {
  const plan = planAccess(Object.freeze(access));
  expect(plan, name).toBe(PLANS[name]);
  expect([plan.snapshot, plan.readsAt, plan.waitsFor].join('/')).toBe(steps);
});

it('has a row and a distinct description for every plan', () => {
  expect(new Set(TABLE.map(([, name]) => name))).toEqual(new Set(Object.keys(PLANS)));
  expect(new Set(Object.values(PLANS).map(describePlan)).size).toBe(Object.keys(PLANS).length);
});

/** Returns the access with every combination of the flags whose names match. */
function variantsOf(access: Access, names: RegExp): Access[] {
  let all = [access];
  for (const [name, value] of Object.entries(access)) {
    if (typeof value === 'boolean' && names.test(name))
      all = all.flatMap((each) => [each, { ...each, [name]: !value }]);
  }
  return all;
}

const ALL = TABLE.flatMap(([access]) => variantsOf(access, /./));
const waitsForLocks = (access: Access): boolean => planAccess(access).waitsFor === 'locks';

it('lets no forecast decide whether an access waits for locks', () => {
  const depends = (access: Access): boolean =>
    new Set(variantsOf(access, /^expects/).map(waitsForLocks)).size > 1;
  expect(ALL.filter(depends)).toEqual([]);
});

it('plans only what the layout and the mode allow', () => {
  const isAllowed = (access: Access): boolean => {
    const { snapshot, trains } = planAccess(access);
    if (access.kind === 'presumed') return trains === undefined;
    if (access.kind === 'read' || access.kind === 'prefetch' || access.kind === 'lone lock')
      return snapshot === undefined;
    if (access.kind === 'write') {
      const maySkip =
        access.earlierLocks === 'same' || (access.isModeOptimistic && access.mayBeOptimistic);
      return waitsForLocks(access) || (maySkip && access.hasSnapshot);
    }
    if (snapshot === 'own clock') return access.holdsEveryLease;
    if (snapshot === 'request') return access.isMajority;
    if (snapshot !== 'opening round' && snapshot !== 'both') return true;
    return access.hasRounds && trains !== undefined;
  };
  expect(ALL.filter((access) => !isAllowed(access))).toEqual([]);
});

it.each([0, 5, 100])(
  'plans with the forecast that the round will use, after %i guesses',
  (guesses) => {
    const forecasts = new LeaderForecasts();
    for (let i = 0; i < 60; i++) {
      const expected = forecasts.expectsRemoteReads(1, i < guesses);
      const forecast = forecasts.begin(1, i < guesses);
      expect(forecast.isAnyLikely).toBe(expected);
      if (i === 30) forecast.noteNeeded(2 as NodeId);
    }
  },
);

it.each([
  [5, {}, 10],
  [15, {}, 15],
  [20, {}, 20],
  [21, {}, undefined],
  [undefined, {}, undefined],
  [15, { hasWaited: true }, 20],
  [21, { hasWaited: true }, undefined],
  [15, { isGather: true }, 15],
  [21, { isGather: true }, 20],
  [undefined, { isGather: true }, 20],
])(
  'a gather at %s and a reply %j that is valid from 10 to 20 give the snapshot %s',
  (gathered, flags, ts) => {
    const reply = {
      since: 10 as Timestamp,
      until: 20 as Timestamp,
      isGather: false,
      hasWaited: false,
      ...flags,
    };
    expect(snapshotFor(reply, gathered as Timestamp | undefined)).toBe(ts);
  },
);
