/** The estimates and measurements that EXPLAIN reports. Each has a text form, and fields for the structured formats. */
import type { Meter, Usage } from '../../../base/meter.ts';
import type { Cost } from '../../optimize/cost.ts';
import type { ExplainValue } from './explain-formats.ts';
import type { Measured } from './measured-node.ts';

export interface Fact {
  /** Undefined if the text format omits this fact. */
  readonly text: string | undefined;
  readonly fields: Readonly<Record<string, ExplainValue>>;
}

/** The measurements of EXPLAIN ANALYZE for the whole statement. */
export interface Analysis {
  readonly planningMs: number;
  readonly executionMs: number;
  /** Absent if the statement did not commit a transaction. */
  readonly commitMs?: number;
  readonly rows: number;
  readonly usage: Usage;
  readonly meter: Meter;
  readonly serialization?: Serialization | undefined;
}

export interface Serialization {
  readonly format: 'text' | 'binary';
  bytes: number;
  ms: number;
}

/** PostgreSQL's block size, which is the unit in which tools expect temporary file I/O. */
const BLOCK_BYTES = 8192;
/** Estimates are capped, because larger numbers would be printed with an exponent. */
const ESTIMATE_MAX = 1e20;

export function namedFact(name: string, value: string): Fact {
  return { text: `${name}: ${value}`, fields: { [name]: value } };
}

export function costFact(cost: Cost, estimatedRows: number, width: number): Fact {
  const startup = Math.min(cost.startup, ESTIMATE_MAX).toFixed(2);
  const total = Math.min(cost.total, ESTIMATE_MAX).toFixed(2);
  const rows = Math.round(Math.min(estimatedRows, ESTIMATE_MAX));
  return {
    text: ` (cost=${startup}..${total} rows=${rows} width=${width})`,
    fields: {
      'Startup Cost': Number(startup),
      'Total Cost': Number(total),
      'Plan Rows': rows,
      'Plan Width': width,
    },
  };
}

/** Reports the actual time and rows. As in PostgreSQL, they are averages per loop. */
export function actualFact(measured: Measured, hasTimes: boolean): Fact {
  const { loops } = measured;
  const each = (value: number): number => (loops === 0 ? 0 : value / loops);
  const first = each(measured.firstMs).toFixed(3);
  const total = each(measured.totalMs).toFixed(3);
  const rows = Math.round(each(measured.rows));
  const time = hasTimes ? `time=${first}..${total} ` : '';
  const times = { 'Actual Startup Time': Number(first), 'Actual Total Time': Number(total) };
  return {
    text: loops === 0 ? '(never executed)' : `(actual ${time}rows=${rows} loops=${loops})`,
    fields: { ...(hasTimes ? times : {}), 'Actual Rows': rows, 'Actual Loops': loops },
  };
}

/** Reports a node's resource usage, summed over all loops. */
export function usageFacts(usage: Usage): readonly Fact[] {
  const facts = [
    countsFact('Ranges:', [
      ['count', 'Ranges', usage.ranges.size],
      ['requests', 'Range Requests', usage.requests],
      ['remote', 'Remote Requests', usage.remoteRequests],
    ]),
    countsFact('Rows:', [['read', 'Read Rows', usage.readRows]]),
    countsFact('Bytes:', [
      ['read', 'Read Bytes', usage.readBytes],
      ['moved', 'Moved Bytes', usage.movedBytes],
    ]),
    countsFact('Buffers: temp', [
      ['read', 'Temp Read Blocks', Math.ceil(usage.scratchReadBytes / BLOCK_BYTES)],
      ['written', 'Temp Written Blocks', Math.ceil(usage.scratchWrittenBytes / BLOCK_BYTES)],
    ]),
    countsFact('Scratch:', [['files', 'Scratch Files', usage.scratchFiles]]),
  ];
  return facts.map(({ text, fields }) => {
    return { text: Object.values(fields).every((count) => count === 0) ? undefined : text, fields };
  });
}

/** Returns the summary that follows the Route line. Lines that PostgreSQL does not have are indented below Route. */
export function summaryFacts(
  { meter, planningMs, executionMs, commitMs, serialization }: Analysis,
  how: Readonly<Partial<Record<'hasBuffers' | 'hasSummary' | 'hasTimes', boolean | undefined>>>,
  memory: readonly Fact[],
): readonly Fact[] {
  const { text, fields } = countsFact('  Transaction:', [
    ['rounds', 'Rounds', meter.rounds],
    ['syncs', 'Syncs', meter.syncs],
    ['lock_waits', 'Lock Waits', meter.lockWaits],
    ['retries', 'Retries', meter.retries],
  ]);
  const facts: Fact[] = how.hasBuffers === true ? [{ text, fields: { Transaction: fields } }] : [];
  const output = serialization ? [serializationFact(serialization, how.hasTimes !== false)] : [];
  if (how.hasSummary === false) return [...facts, ...memory, ...output];
  const total = countsFact('  Total:', [
    ['rows_read', 'Read Rows', meter.total.readRows],
    ['requests', 'Range Requests', meter.total.requests],
    ['messages', 'Remote Requests', meter.total.remoteRequests],
  ]);
  if (meter.total.requests > 0) facts.push({ text: total.text, fields: { Total: total.fields } });
  if (meter.lockWaits > 0) facts.push(timeFact('Lock Wait Time', meter.lockWaitMs, '  '));
  if (commitMs !== undefined) facts.push(timeFact('Commit Time', commitMs, '  '));
  return [
    ...facts,
    ...memory,
    timeFact('Planning Time', planningMs),
    ...output,
    timeFact('Execution Time', executionMs),
  ];
}

/** `bytes` is the planner's estimate, which does not distinguish used from allocated memory. */
export function memoryFacts(bytes: number): readonly Fact[] {
  const size = Math.ceil(bytes / 1024);
  return [
    { text: 'Planning:', fields: { Planning: { 'Memory Used': size, 'Memory Allocated': size } } },
    { text: `  Memory: used=${size}kB  allocated=${size}kB`, fields: {} },
  ];
}

function serializationFact({ format, bytes, ms }: Serialization, hasTime: boolean): Fact {
  const size = Math.ceil(bytes / 1024);
  const time = hasTime ? timeFact('Time', ms).fields : {};
  return {
    text: `Serialization: ${hasTime ? `time=${ms.toFixed(3)} ms  ` : ''}output=${size}kB  format=${format}`,
    fields: { Serialization: { ...time, 'Output Volume': size, Format: format } },
  };
}

function timeFact(name: string, ms: number, indent = ''): Fact {
  return {
    text: `${indent}${name}: ${ms.toFixed(3)} ms`,
    fields: { [name]: Number(ms.toFixed(3)) },
  };
}

function countsFact(
  lead: string,
  counts: readonly (readonly [word: string, field: string, count: number])[],
): Fact {
  return {
    text: [lead, ...counts.map(([word, , count]) => `${word}=${count}`)].join(' '),
    fields: Object.fromEntries(counts.map(([, field, count]) => [field, count])),
  };
}
