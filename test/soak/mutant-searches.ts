/**
 * Measures how often random runs detect each mutant. A miss is only counted, because every mutant has a directed test.
 * A run that fails is repeated with the rule intact, and a failure of that control run is a bug.
 */
import { must } from '../../base/assert.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { DEFAULT_SETTINGS } from '../../src/app/node/config.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { SimulationOptions } from '../../src/app/sim/simulation.ts';
import { THINK_MIN_MS, simulate } from '../../src/app/sim/simulation.ts';
import { WORKLOADS } from '../../src/app/sim/workloads/index.ts';
import { checkProgress, reportOf } from '../progress/checker.ts';
import { PROGRESS_MUTANTS } from '../progress/mutants.ts';
import { checkSimulated } from '../sql-checker/simulated.ts';
import { CHECKER_THEMES, SEARCHES } from './mutant-workloads.ts';

const MINUTES = 0.25;
const CALM_MS = 2000;
/** Random workloads have many clients. */
const RANDOM_THINK_MS = 300;

/** The seed still chooses the sizes and time limits, without which a short run would never reach a checkpoint. */
const DEFAULT_PROTOCOL: Partial<NodeSettings> = {
  shortcutsOff: [],
  contentionOff: [],
  readLeaseAfterMs: undefined,
  gossipNeighbors: undefined,
  usesLeases: DEFAULT_SETTINGS.usesLeases,
  deferAfterWaits: DEFAULT_SETTINGS.deferAfterWaits,
  raftBatch: DEFAULT_SETTINGS.raftBatch,
  raftPipeline: DEFAULT_SETTINGS.raftPipeline,
  groupCommit: DEFAULT_SETTINGS.groupCommit,
};

interface Outcome {
  readonly failure: string | undefined;
  readonly failedAtMs?: number | undefined;
}

export interface MutantSearch {
  readonly name: string;
  readonly rule: Rule;
  /** If undefined, any failure counts as a detection. */
  readonly violation: RegExp | undefined;
  /** The run may end its faults at the virtual time `untilMs`. */
  readonly run: (seed: number, broken: Rule | undefined, untilMs?: number) => Promise<Outcome>;
}

export function searchesFor(rule: Rule): MutantSearch[] {
  const ofProgress = PROGRESS_MUTANTS.find((each) => each.rule === rule);
  if (ofProgress !== undefined) {
    const { promise, application } = ofProgress;
    const run: MutantSearch['run'] = async (seed, broken) => ({
      failure: reportOf(await withBroken(broken, () => checkProgress(seed, application))),
    });
    return [{ name: rule, rule, violation: new RegExp(`^broken: ${promise}`, 'm'), run }];
  }
  const inSimulator: MutantSearch = {
    name: rule,
    rule,
    violation: SEARCHES[rule]?.violation,
    run: (seed, broken, untilMs = Infinity) => {
      const options = optionsOf(rule, seed);
      const minutes = Math.min(options.minutes, untilMs / 60_000);
      return withBroken(broken, () => simulate({ ...options, minutes }));
    },
  };
  const theme = CHECKER_THEMES[rule];
  if (theme === undefined) return [inSimulator];
  const inChecker: MutantSearch = {
    name: `${rule} (SQL checker)`,
    rule,
    violation: /no serial order gives the responses/,
    run: async (seed, broken) => ({
      // Shrunk thresholds can keep a run from the shortcuts that these mutants break.
      failure: await checkSimulated({ seed, theme, broken, shrinksMax: 0, thresholds: 'none' }),
    }),
  };
  return [inSimulator, inChecker];
}

/** Workloads keep state, so each run needs new options. */
function optionsOf(rule: Rule, seed: number): SimulationOptions {
  const common = { seed, minutes: MINUTES, calmMs: CALM_MS };
  const search = SEARCHES[rule];
  if (search === undefined)
    return { ...common, thinkMs: RANDOM_THINK_MS, settings: DEFAULT_PROTOCOL };
  return {
    ...common,
    thinkMs: THINK_MIN_MS,
    reshapes: [],
    ...search,
    workloads: search.workloads.map((name) => must(WORKLOADS[name])()),
    settings: { ...DEFAULT_PROTOCOL, ...search.settings },
    hasFeeds: /^(FEED|SLOT)/.test(rule),
    hasBackups: rule.startsWith('BACKUP'),
  };
}

export class DetectionRates {
  readonly #tallies: {
    readonly search: MutantSearch;
    runs: number;
    detected: number;
    other: number;
  }[];

  constructor(searches: readonly MutantSearch[]) {
    this.#tallies = searches.map((search) => ({ search, runs: 0, detected: 0, other: 0 }));
  }

  /** Consecutive seeds run the searches in turn. Returns the failure of the control run, if any. */
  async run(seed: number): Promise<string | undefined> {
    const { length } = this.#tallies;
    const tally = must(this.#tallies[seed % length]);
    const { name, rule, violation, run } = tally.search;
    // A search needs consecutive seeds of its own, because some conditions of a run rotate with the seed.
    const ownSeed = Math.floor(seed / length) + (seed % length);
    const { failure, failedAtMs } = await run(ownSeed, rule);
    tally.runs++;
    if (failure === undefined) return undefined;
    const { failure: control } = await run(ownSeed, undefined, failedAtMs);
    if (control !== undefined)
      return `the search for ${name} fails with the rule intact:\n${control}`;
    if (violation?.test(failure) ?? true) tally.detected++;
    else tally.other++;
    return undefined;
  }

  toString(): string {
    const tried = this.#tallies.filter(({ runs }) => runs > 0);
    const lines = tried.map(({ search, runs, detected, other }) => {
      const rate = `${detected} of ${runs} (${Math.round((100 * detected) / runs)} %)`;
      return `  ${search.name}: ${rate}${other > 0 ? `, and ${other} with another failure` : ''}`;
    });
    const missed = tried.filter(({ detected }) => detected === 0).map(({ search }) => search.name);
    return [
      'runs that detected each mutant:',
      ...lines.toSorted(),
      `never detected: ${missed.join(', ') || 'none'}`,
      `not tried: ${this.#tallies.length - tried.length} of ${this.#tallies.length} searches`,
    ].join('\n');
  }
}
