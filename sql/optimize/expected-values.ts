/**
 * Lets estimates see the values of parameters and of stable expressions, such as `current_date - 1`. The values never
 * enter the plan, so it stays valid for any others.
 *
 * An estimate that asks for such a value is recorded as a probe. An execution repeats the probes with its own values,
 * and rounds each result to a class. Executions with the same classes share a plan (plan/plan-variants.ts). That plan
 * is chosen by the rounded estimates, so it does not matter which execution came first.
 */
import { attempt } from '../../base/kv/read-filter.ts';
import type { Work } from '../../base/work.ts';
import type { LimitRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { scalarKey } from '../algebra/scalar-key.ts';
import { isVolatile, looksUpObjectNames, mayWait, someScalar } from '../algebra/walk.ts';
import { compileCheap } from '../compile/fold.ts';
import type { Compiled } from '../compile/frame.ts';
import { NO_ROW, frameOf } from '../compile/frame.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import { isRewriteOn } from './rewrites.ts';
import { threshold } from '../../base/thresholds.ts';

/** Returns the value of an expression, or undefined if it is not known before the statement runs. */
export type ValueOf = (scalar: Scalar) => Datum | undefined;
export type Estimate = (valueOf: ValueOf) => number;

export interface Probe {
  readonly estimate: Estimate;
  /** The estimate for unknown parameters. */
  readonly usual: number;
  /** All estimates below this one are in the same class. */
  readonly floor: number;
}

/** The values of one execution. */
export interface ValueSample {
  /** Returns a context whose use has no effect on the session. */
  readonly context: () => EvalContext;
  /** Undefined for the generic plan. */
  readonly parameters: readonly Datum[] | undefined;
  /** The ratio between the estimates of adjacent classes. */
  readonly classRatio: number;
}

/** Further estimates of a statement are not repeated by its executions. */
const PROBES_MAX = threshold('expected-values.PROBES_MAX', 64, 1);
/** Limits the memory of the estimates that one statement reuses. */
const ESTIMATE_NODES_MAX = threshold('expected-values.ESTIMATE_NODES_MAX', 2048, 2);
/** Row counts up to this one need the same plan. */
export const HANDFUL = threshold('expected-values.HANDFUL', 8, 1);
/** Assumed value of an unknown LIMIT. It is about one page of an application's list. */
const DEFAULT_LIMIT = 50;
const DEFAULT_LENGTH = 10;
const COUNT_MAX = 1e9;

/** The statement that is being planned. Set only during a synchronous step of `withSample`. */
let planning: Planning | undefined;

interface Planning {
  readonly sample: ValueSample;
  readonly probes: Map<string, Probe>;
  readonly estimates: KnownEstimate;
  /** The number of nodes below `estimates`. */
  nodes: number;
}

/** A node in a trie of estimates, whose edges are the objects that they were computed from. */
interface KnownEstimate {
  value: unknown;
  /** The first edge and its node. Most nodes have no others, and so need no map. */
  firstEdge: object | undefined;
  first: KnownEstimate | undefined;
  others: Map<object, KnownEstimate> | undefined;
}

function emptyNode(): KnownEstimate {
  return { value: undefined, firstEdge: undefined, first: undefined, others: undefined };
}

/** Plans a statement with `work`, and adds the probes of its estimates to `probes`. */
export function* withSample<T>(
  sample: ValueSample | undefined,
  probes: Map<string, Probe>,
  work: Work<T>,
): Work<T> {
  const own = sample && {
    sample,
    probes,
    estimates: emptyNode(),
    nodes: 0,
  };
  for (;;) {
    const outer = planning;
    let step: IteratorResult<number, T>;
    try {
      planning = own;
      step = work.next();
    } finally {
      planning = outer;
    }
    if (step.done === true) return step.value;
    yield step.value;
  }
}

/**
 * Computes an estimate once for the statement that is being planned. The search for a plan asks for the same ones many
 * times. `estimate` must be a top-level function that depends only on its immutable arguments and on the sample. Its
 * probes are recorded by the first call.
 */
export function estimatedOnce<Of extends object, T>(
  of: Of,
  parts: readonly Scalar[],
  estimate: (of: Of, parts: readonly Scalar[]) => T,
): T {
  if (planning === undefined || !isRewriteOn('reuse estimates')) return estimate(of, parts);
  let known = childOf(planning, planning.estimates, of);
  for (let i = 0; i < parts.length; i++) known &&= childOf(planning, known, parts[i] as Scalar);
  known &&= childOf(planning, known, estimate);
  return known === undefined ? estimate(of, parts) : ((known.value ??= estimate(of, parts)) as T);
}

/** Returns undefined if the node is missing and the trie is full. */
function childOf(own: Planning, parent: KnownEstimate, edge: object): KnownEstimate | undefined {
  const known = parent.firstEdge === edge ? parent.first : parent.others?.get(edge);
  if (known !== undefined || own.nodes >= ESTIMATE_NODES_MAX.value) return known;
  const child = emptyNode();
  if (parent.first === undefined) {
    parent.firstEdge = edge;
    parent.first = child;
  } else (parent.others ??= new Map()).set(edge, child);
  own.nodes++;
  return child;
}

/** Computes an estimate that may depend on values. `subject` tells it apart from others that ask for the same values. */
export function expected(subject: string, floor: number, estimate: Estimate): number {
  if (planning === undefined) return estimate(constantValue);
  const { sample, probes } = planning;
  const valueOf = valuesIn(sample);
  let asked = '';
  const usual = estimate((scalar) => {
    if (scalar.kind === 'constant' || !isKnownAhead(scalar)) return constantValue(scalar);
    asked += scalarKey(scalar);
    return hasParameter(scalar) ? undefined : valueOf(scalar);
  });
  if (asked === '') return usual;
  const probe = { estimate, usual, floor };
  if (probes.size < PROBES_MAX.value) probes.set(`${subject} ${usual} ${asked}`, probe);
  const steps = sample.parameters === undefined ? 0 : classOf(probe, valueOf, sample.classRatio);
  return steps === 0 ? usual : Math.max(usual, floor) * sample.classRatio ** steps;
}

/** Returns the number of classes by which the estimate for these values lies above the usual one. */
export function classOf(
  { estimate, usual, floor }: Probe,
  valueOf: ValueOf,
  ratio: number,
): number {
  const factor = Math.max(estimate(valueOf), floor) / Math.max(usual, floor);
  return Math.round(Math.log(factor) / Math.log(ratio)) | 0;
}

function constantValue(scalar: Scalar): Datum | undefined {
  return scalar.kind === 'constant' ? scalar.value : undefined;
}

export function hasParameter(scalar: Scalar): boolean {
  return someScalar(scalar, ({ kind }) => kind === 'parameter');
}

/** Returns true if an expression needs no row, and can be evaluated without waiting and without side effects. */
export function isKnownAhead(scalar: Scalar): boolean {
  if (someScalar(scalar, ({ kind }) => kind === 'column' || kind === 'tested')) return false;
  return !mayWait(scalar) && !isVolatile(scalar) && !looksUpObjectNames(scalar);
}

const evaluators = new WeakMap<Scalar, Compiled | undefined>();

export function valuesIn({ parameters, context }: ValueSample): ValueOf {
  return (scalar) => {
    if (scalar.kind === 'constant') return scalar.value;
    if (scalar.kind === 'parameter') return parameters?.[scalar.index];
    if (!evaluators.has(scalar))
      evaluators.set(scalar, isKnownAhead(scalar) ? compileCheap(scalar) : undefined);
    const compiled = evaluators.get(scalar);
    // The statement itself reports an error in a value, if it needs that value.
    return compiled && attempt(() => compiled(NO_ROW, frameOf(context(), parameters)));
  };
}

export function lengthOf(array: Scalar, valueOf: ValueOf): number {
  if (array.kind === 'cast' && array.operand.type.name === 'array')
    return lengthOf(array.operand, valueOf);
  if (array.kind === 'call' && array.fn.name === 'array') return array.args.length;
  const value = array.type.name === 'array' ? valueOf(array) : undefined;
  if (value === undefined) return DEFAULT_LENGTH;
  return value === null ? 0 : (value as ArrayValue).elements.length;
}

export function expectedLength(array: Scalar): number {
  return Math.max(
    1,
    expected('length', DEFAULT_LENGTH, (valueOf) => lengthOf(array, valueOf)),
  );
}

/** Estimates how many rows a LIMIT reads from its input. Returns undefined if it reads all of them. */
export function expectedRows({
  limit,
  offset,
}: Pick<LimitRel, 'limit' | 'offset'>): number | undefined {
  if (limit === undefined || constantValue(limit) === null) return undefined;
  const rows = expected('limit', HANDFUL.value, (valueOf) => {
    const count = valueOf(limit);
    const skipped = offset === undefined ? 0 : valueOf(offset);
    if (count === null) return COUNT_MAX;
    const unknown = count === undefined || skipped === undefined ? DEFAULT_LIMIT : 0;
    return Number(count ?? 0) + Number(skipped ?? 0) + unknown;
  });
  return Math.max(1, Math.round(rows));
}
