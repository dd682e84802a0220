/** Reads the command line of `npm run chaos`. */
import process from 'node:process';
import { parseArgs } from 'node:util';
import { FAULTS } from './faults.ts';
import { NETWORK_SCENARIO_FAULTS, NODES } from './network-faults.ts';
import { hasPgbench } from './pgbench-load.ts';

const SCENARIOS = ['faults', 'endurance', 'overload', 'network', 'members', 'growth'] as const;
/** Five nodes and the probes must fit on two cores. */
const NETWORK_THINK_MS = 1000;
/** Two cores can carry this load, at any number of nodes. */
const THINK_MS_PER_NODE = 100;

export interface Options {
  readonly scenario: (typeof SCENARIOS)[number];
  readonly minutes: number;
  readonly seed: number;
  readonly nodes: number;
  /** The number of replicas of each range. If undefined, every node has one, or three do in the network scenario. */
  readonly replicas: number | undefined;
  /** The names of the chosen faults. */
  readonly faults: readonly string[];
  /** Each fault lasts only until its effects have been seen, and no time is judged. */
  readonly isShort: boolean;
  readonly hasPgbench: boolean;
  /** The nodes' `--reads` in the scenarios `faults` and `endurance`. With `lease`, `leader frozen` causes stale reads. */
  readonly reads: string;
  /** The pause of a list client between its transactions. */
  readonly thinkMs: number;
  /** Directory in which the history and the nodes' logs are kept. By default, a new temporary one. */
  readonly dir: string | undefined;
}

export function usage(text: string): never {
  process.stderr.write(`chaos: ${text}\n`);
  process.exit(1);
}

export function readOptions(): Options {
  const { values } = parseArgs({
    options: {
      scenario: { type: 'string', default: 'faults' },
      minutes: { type: 'string' },
      seed: { type: 'string' },
      nodes: { type: 'string' },
      replicas: { type: 'string' },
      faults: { type: 'string' },
      short: { type: 'boolean', default: false },
      pgbench: { type: 'string', default: 'auto' },
      reads: { type: 'string', default: 'quorum' },
      think: { type: 'string' },
      dir: { type: 'string' },
    },
  });
  const numberOf = (
    name: 'minutes' | 'seed' | 'nodes' | 'think',
    byDefault: number,
    min: number,
    max: number,
  ): number => {
    const value = Number(values[name] ?? byDefault);
    return value >= min && value <= max
      ? value
      : usage(`--${name} must be a number from ${min} to ${max}`);
  };
  const scenario =
    SCENARIOS.find((each) => each === values.scenario) ??
    usage(`--scenario must be one of ${SCENARIOS.join(', ')}`);
  const isNetwork = scenario === 'network';
  const known: readonly string[] = isNetwork ? NETWORK_SCENARIO_FAULTS : FAULTS;
  const hasFaults = scenario === 'faults' || scenario === 'endurance';
  // One node of the endurance scenario must never restart.
  const usual = known.filter((name) => scenario !== 'endurance' || name !== 'all killed');
  const faults =
    values.faults?.split(',').map((name) => name.trim()) ?? (hasFaults || isNetwork ? usual : []);
  for (const name of faults)
    if (!known.includes(name)) usage(`unknown fault "${name}"; choose from: ${known.join(', ')}`);
  const replicas = values.replicas === undefined ? undefined : Number(values.replicas);
  if (replicas !== undefined && ![3, 5, 7].includes(replicas))
    usage('--replicas must be 3, 5 or 7');
  const isOverload = scenario === 'overload';
  const nodes = numberOf('nodes', isNetwork ? NODES.length : 3, isOverload ? 1 : 3, 7);
  if (isNetwork && nodes !== NODES.length)
    usage(`--scenario network always runs ${NODES.length} nodes`);
  if (values.short && !isNetwork && !hasFaults && !isOverload)
    usage(`--scenario ${scenario} has no short form`);
  const minutes = scenario === 'endurance' ? 60 : isOverload ? 20 : 5;
  const thinkMs = hasFaults ? THINK_MS_PER_NODE * nodes : 0;
  return {
    replicas,
    scenario,
    faults,
    nodes,
    reads: values.reads,
    isShort: values.short,
    minutes: numberOf('minutes', values.short ? 0 : minutes, 0, 10_000),
    seed: numberOf('seed', 1, 1, 0xffffffff),
    hasPgbench: hasFaults && values.pgbench !== 'off' && hasPgbench(),
    thinkMs: numberOf('think', isNetwork ? NETWORK_THINK_MS : thinkMs, 0, 60_000),
    dir: values.dir,
  };
}
