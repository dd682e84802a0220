/**
 * Counts function calls and allocated bytes through V8's inspector, for each function of the server. The simulator, the
 * benchmark and its clients do not count.
 */
import type { HeapProfiler, Profiler } from 'node:inspector';
import { Session } from 'node:inspector';
import { must } from '../../base/assert.ts';

/** A count for each function. Its key is the file's path within the project, a colon, and the function's name. */
export type Counts = Readonly<Record<string, number>>;

type Coverage = Profiler.TakePreciseCoverageReturnType;
type Sampled = HeapProfiler.StopSamplingReturnType;

type CallTree = Pick<HeapProfiler.SamplingHeapProfileNode, 'callFrame' | 'selfSize'> & {
  readonly children: readonly CallTree[];
};

export const TOTAL = 'total';
const SAMPLE_BYTES = 1024;
const SAMPLE_MICROS = 200;
const ROOT_URL = new URL('../../', import.meta.url).href;
const NOT_THE_SERVER = /^(bench|src\/app\/(sim|client)|node_modules\/pg-protocol)\//;

/** Returns undefined for Node.js's own modules and V8's builtins. */
function fileOf(url: string): string | undefined {
  return url.startsWith(ROOT_URL) ? url.slice(ROOT_URL.length) : undefined;
}

/** The inspector of the own thread replies synchronously. */
function ask(session: Session, method: string, parameters: object = {}): unknown {
  const answer: { error?: Error | null; result?: unknown } = {};
  session.post(method, parameters, (error, result) => Object.assign(answer, { error, result }));
  if (answer.error) throw answer.error;
  return answer.result;
}

/** Counts calls with precise coverage, which disables the optimizing compiler until `close`. */
export class CallCounter {
  readonly #session = new Session();

  constructor() {
    this.#session.connect();
    ask(this.#session, 'Profiler.enable');
    ask(this.#session, 'Profiler.startPreciseCoverage', { callCount: true, detailed: false });
  }

  /** Returns the calls since the last `take`. */
  take(): Counts {
    const calls: Record<string, number> = {};
    const { result } = ask(this.#session, 'Profiler.takePreciseCoverage') as Coverage;
    for (const { url, functions } of result) {
      const file = fileOf(url);
      if (file === undefined || NOT_THE_SERVER.test(file)) continue;
      for (const { functionName, ranges } of functions) {
        const { startOffset, count } = must(ranges[0]);
        if (count > 0) calls[`${file}:${functionName}@${startOffset}`] = count;
      }
    }
    return calls;
  }

  close(): void {
    this.#session.disconnect();
  }
}

/**
 * Samples the heap allocations of `work`. A function is charged for the builtins that it calls and the functions that
 * were inlined into it. The contents of large buffers are outside the heap.
 */
export async function countAllocations(work: () => Promise<void>): Promise<Counts> {
  const bytes: Record<string, number> = {};
  const visit = (node: CallTree, caller: string | undefined): void => {
    const name = keyOf(node) ?? caller;
    if (name !== undefined && node.selfSize > 0 && !NOT_THE_SERVER.test(name))
      bytes[name] = (bytes[name] ?? 0) + node.selfSize;
    for (const child of node.children) visit(child, name);
  };
  visit(await sampleAllocations(work), undefined);
  return bytes;
}

export async function sampleAllocations(work: () => Promise<void>): Promise<CallTree> {
  const session = new Session();
  session.connect();
  ask(session, 'HeapProfiler.startSampling', {
    samplingInterval: SAMPLE_BYTES,
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: true,
  });
  await work();
  const { profile } = ask(session, 'HeapProfiler.stopSampling') as Sampled;
  session.disconnect();
  return profile.head;
}

/** Samples the main thread. The sizes in the result are microseconds. */
export async function sampleTime(work: () => Promise<void>): Promise<CallTree> {
  const session = new Session();
  session.connect();
  ask(session, 'Profiler.enable');
  ask(session, 'Profiler.setSamplingInterval', { interval: SAMPLE_MICROS });
  ask(session, 'Profiler.start');
  const before = process.cpuUsage();
  await work();
  const { user } = process.cpuUsage(before);
  const { nodes, samples = [] } = (ask(session, 'Profiler.stop') as Profiler.StopReturnType)
    .profile;
  session.disconnect();
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const treeOf = ({ callFrame, hitCount = 0, children = [] }: Profiler.ProfileNode): CallTree => ({
    callFrame,
    selfSize: (hitCount * user) / samples.length,
    children: children.map((id) => treeOf(must(byId.get(id)))),
  });
  return treeOf(must(nodes[0]));
}

/** Charges each sample once to every group that has a function on its stack, and to `TOTAL`. */
export function inclusiveCounts(root: CallTree, groupOf: (key: string) => string): Counts {
  const sums: Record<string, number> = {};
  const visit = (node: CallTree, above: ReadonlySet<string>, isInServer: boolean): void => {
    const key = keyOf(node);
    const isCounted = key === undefined ? isInServer : !NOT_THE_SERVER.test(key);
    const groups = key !== undefined && isCounted ? new Set([...above, groupOf(key)]) : above;
    if (isCounted) for (const group of groups) sums[group] = (sums[group] ?? 0) + node.selfSize;
    for (const child of node.children) visit(child, groups, isCounted);
  };
  visit(root, new Set([TOTAL]), false);
  return sums;
}

function keyOf({ callFrame: { url, functionName, lineNumber } }: CallTree): string | undefined {
  const file = fileOf(url);
  return file === undefined ? undefined : `${file}:${functionName}@${lineNumber + 1}`;
}

export function sumOf(counts: Counts): number {
  return Object.values(counts).reduce((sum, count) => sum + count, 0);
}
