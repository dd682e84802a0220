/** Runs the simulator with selected workloads. No checker may find a violation. */
import { describe, expect, it } from 'vitest';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import { PROBES } from '../../base/sim-hooks/probe.ts';
import type { Fault } from '../../src/app/sim/fault-kinds.ts';
import { FAULTS, LASTING_FAULTS, LOSSES } from '../../src/app/sim/fault-kinds.ts';
import { RESHAPES } from '../../src/app/sim/reshaper.ts';
import { simulate } from '../../src/app/sim/simulation.ts';
import { WORKLOADS } from '../../src/app/sim/workloads/index.ts';
import { loads } from '../../src/app/sim/workloads/loads.ts';
import { slots } from '../../src/app/sim/workloads/slots.ts';
import { tableChanges } from '../../src/app/sim/workloads/table-changes.ts';
import { deferredUpdates } from '../../src/app/sim/workloads/deferred-updates.ts';
import { PROPERTY_SCALE, shiftedSeed } from '../support/property-runs.ts';

const DURATION = { minutes: 0.25, calmMs: 3000 };
const SCALED_DURATION = { minutes: 0.25 * PROPERTY_SCALE, calmMs: 3000 * PROPERTY_SCALE };
/** A shorter think time makes a run several times as expensive, but exercises the same faults. */
const THINK_MS = 300;
/** Think time in the runs with feeds or backups, which cost much for each write. */
const LONG_THINK_MS = 1500;
/** A search ends as soon as it has reached its probes. About one seed in ten reaches the rarest. */
const SEARCH_SEEDS_MAX = 40;
/**
 * Settings that cause frequent checkpoints, each followed by garbage collection of versions replaced a few seconds
 * earlier.
 */
const SHORT_LIVED = {
  memoryTableBytes: 20_000,
  raftTailBytes: 2_000,
  logSegmentBytes: 16_384,
  retentionMs: 5_000,
};

/** Only the first seed is shifted, so that the length of a search hardly depends on `PROPERTY_SEED`. */
function searchSeeds(first: number): Set<number> {
  const fixed = Array.from({ length: SEARCH_SEEDS_MAX }, (_, i) => first + i);
  return new Set([shiftedSeed(first), ...fixed]);
}

describe('the simulator', () => {
  it('finds no violation while nodes join and leave, and ranges move and merge', async () => {
    const missed = new Set<Probe>(['move: done', 'merge: applied', 'replica: discarded']);
    for (const seed of searchSeeds(1)) {
      if (missed.size === 0) break;
      const workloads = ['bank', 'lists'].flatMap((name) => WORKLOADS[name]?.() ?? []);
      const options = { seed, ...DURATION, thinkMs: 1500, workloads, reshapes: RESHAPES };
      const { failure, story, reached } = await simulate(options);
      expect(failure, story.join('\n')).toBeUndefined();
      for (const probe of reached) missed.delete(probe);
    }
    expect([...missed]).toEqual([]);
  });

  it.each(Object.entries(WORKLOADS))('runs %s', async (_name, create) => {
    const options = {
      seed: shiftedSeed(7001),
      ...SCALED_DURATION,
      workloads: [create()],
      thinkMs: THINK_MS,
    };
    const { failure, setting, story, steps } = await simulate(options);
    expect(failure, `${setting}\n${story.join('\n')}`).toBeUndefined();
    expect(steps).toBeGreaterThan(0);
  });

  it('finds no violation with any kind of fault', async () => {
    const missed = new Set<Fault>([...FAULTS, ...LASTING_FAULTS]);
    for (const seed of searchSeeds(1)) {
      if (missed.size === 0) break;
      const losesData = [...missed].some((kind) => LOSSES.includes(kind));
      const kinds = [...missed].filter((kind) => !losesData || kind !== 'flipped value');
      const workloads = ['bank', 'lists'].flatMap((name) => WORKLOADS[name]?.() ?? []);
      const options = { seed, ...DURATION, nodes: 3, thinkMs: LONG_THINK_MS, workloads };
      const { failure, story, faults } = await simulate({ ...options, faults: kinds });
      expect(failure, story.join('\n')).toBeUndefined();
      for (const kind of faults.keys()) missed.delete(kind);
      // This fault is a setting of the whole run, so the report does not count it.
      missed.delete('short outcome horizon');
    }
    expect([...missed]).toEqual([]);
  });

  it('finds no violation on ten nodes, with delegates', async () => {
    const missed = new Set(['clock: a delegate ran a round']);
    for (const seed of searchSeeds(3)) {
      if (missed.size === 0) break;
      const { failure, story, reached } = await simulate({
        seed,
        minutes: 0.08,
        calmMs: 1000,
        nodes: 3,
        joining: 7,
        thinkMs: THINK_MS,
        hasExactClocks: true,
        settings: { shortcutsOff: [] },
        workloads: ['bank', 'lists'].flatMap((name) => WORKLOADS[name]?.() ?? []),
        faults: ['crash', 'split', 'pause'],
        reshapes: ['move'],
      });
      expect(failure, story.join('\n')).toBeUndefined();
      for (const probe of reached) missed.delete(probe);
    }
    expect([...missed]).toEqual([]);
  });

  it('reaches every bulk write and index build coverage probe with few rows', async () => {
    const missed = new Set(PROBES.filter((probe) => /^(bulk|index):/.test(probe)));
    // The first two seeds have reached every probe in a small run. A change of the product only makes the search longer.
    for (const seed of searchSeeds(17)) {
      if (missed.size === 0) break;
      const workloads = [loads()];
      const size = PROPERTY_SCALE < 1 ? { minutes: 0.1, calmMs: 1000, nodes: 3 } : DURATION;
      const options = { seed, ...size, thinkMs: THINK_MS, workloads, reshapes: [] };
      const { failure, story, reached } = await simulate({ ...options, thresholds: 'none' });
      expect(failure, story.join('\n')).toBeUndefined();
      for (const probe of reached) missed.delete(probe);
    }
    expect([...missed]).toEqual([]);
  });

  it('finds no violation in feeds, with ties, transactions that span batches, and reads from disk', async () => {
    const missed = new Set(PROBES.filter((probe) => probe.startsWith('feed:')));
    for (const seed of searchSeeds(1)) {
      if (missed.size === 0) break;
      const { failure, story, reached } = await simulate({
        seed,
        minutes: 0.15,
        thinkMs: LONG_THINK_MS,
        workloads: [tableChanges],
        faults: ['crash', 'split', 'hidden transfer'],
        settings: SHORT_LIVED,
        hasFeeds: true,
      });
      expect(failure, story.join('\n')).toBeUndefined();
      for (const probe of reached) missed.delete(probe);
    }
    expect([...missed]).toEqual([]);
  });

  it('finds no violation in slots that are read at different nodes, through crashes and splits', async () => {
    const { failure, story } = await simulate({
      seed: shiftedSeed(4),
      minutes: 0.15,
      calmMs: 3000,
      thinkMs: THINK_MS,
      workloads: [slots()],
      faults: ['crash', 'split', 'hidden transfer'],
      settings: SHORT_LIVED,
      hasFeeds: true,
    });
    expect(failure, story.join('\n')).toBeUndefined();
  });

  it('finds no violation in backups, with takeovers, expiry and all kinds of restores', async () => {
    const missed = new Set(PROBES.filter((probe) => /^backup: (a job|old|restored)/.test(probe)));
    for (const seed of searchSeeds(1)) {
      if (missed.size === 0) break;
      const { failure, story, reached } = await simulate({
        seed,
        minutes: 0.3,
        thinkMs: LONG_THINK_MS,
        workloads: [],
        faults: ['crash', 'split', 'pause'],
        hasBackups: true,
      });
      expect(failure, story.join('\n')).toBeUndefined();
      for (const probe of reached) missed.delete(probe);
    }
    expect([...missed]).toEqual([]);
  });

  it('reaches the case where commits overtake each other in the lock queues of several rows', async () => {
    const { failure, story, reached } = await simulate({
      seed: 1,
      minutes: 0.1,
      thinkMs: THINK_MS,
      workloads: [deferredUpdates()],
      settings: { deferAfterWaits: 0 },
      serializableEvery: 1,
      thresholds: 'none',
      faults: [],
      reshapes: [],
    });
    expect(failure, story.join('\n')).toBeUndefined();
    expect(reached).toContain('row program: ran while another queued program held the row lock');
  });
});
