/** Implements `Cluster.findRaces`: records what a function's transactions do, and describes the races among them. */
import { shortenStatement } from '../../../base/shorten-statement.ts';
import { codecOf } from '../../../sql/exec/tables/table-codec.ts';
import { encodeText } from '../../../sql/types/text-format.ts';
import type { FindRacesOptions, Race } from '../types.ts';
import type { Finding } from './analysis.ts';
import { findingsIn } from './analysis.ts';
import type { Write } from './history.ts';
import { isKnownAs, knownRacesOf } from './known-races.ts';
import type { RaceRecorder, Recording } from './recorder.ts';
import { BYTES_MAX, EVENTS_MAX } from './recorder.ts';
import { hasUnfetched } from '../../../sql/types/unfetched-value.ts';

const STATEMENT_SHOWN_MAX = 500;
const VALUE_SHOWN_MAX = 60;

const ADVICE: Readonly<Record<Race['kind'], string>> = {
  'lost update':
    'Read the row with FOR UPDATE, compute the new value in the UPDATE, or let its WHERE clause check a version.',
  'write skew':
    'Lock a row that both transactions depend on before the read, or run both at SERIALIZABLE.',
  'check-then-insert':
    'Use a unique index with INSERT ... ON CONFLICT, or lock a parent row before the read.',
  'stale read':
    'If the application uses these columns of the read, add FOR UPDATE to it. If not, do not select them, or list the race in the option known.',
  'read skew': 'Read both in one statement, or run the reading transaction at REPEATABLE READ.',
};

export async function findRaces(
  recorder: RaceRecorder,
  work: () => unknown,
  options: FindRacesOptions,
): Promise<Race[]> {
  if (typeof work !== 'function')
    throw new TypeError('findRaces needs a function that starts the concurrent transactions');
  const known = knownRacesOf(options);
  if (recorder.isOn)
    throw new Error('findRaces is already running on this cluster; give each test its own fork');
  let recording: Recording;
  recorder.start();
  try {
    await work();
  } finally {
    recording = recorder.stop();
  }
  if (!recording.hasStatements) {
    throw new Error(
      'findRaces saw no transaction; call it on the cluster or fork that the application uses, and let the function begin the transactions and await them',
    );
  }
  if (!recording.hasCommits) {
    throw new Error(
      'findRaces saw no transaction commit, so it has compared none; look at the errors that the function has caught, and let the transactions commit',
    );
  }
  if (!recording.isComplete) {
    throw new RangeError(
      `the concurrent transactions have more than ${EVENTS_MAX} statements, scans and writes, or more than ${BYTES_MAX >> 20} MB of statements, keys and values; load the data before findRaces`,
    );
  }
  const races = new Map<string, Race>();
  for (const finding of findingsIn(recording.histories)) {
    const { kind, write, missed } = finding;
    const id = [kind, ...[write.step.shape, missed.step.shape].sort()].join();
    if (races.has(id)) continue;
    // A known race must not hide another one of the same two writes.
    const race = raceOf(finding);
    if (!known.some((entry) => isKnownAs(race, entry))) races.set(id, race);
  }
  return [...races.values()];
}

function raceOf({ kind, read, write, missed, columns }: Finding): Race {
  const [table, row] = [missed.table.name, rowOf(missed)];
  const shown = ({ step }: Pick<Write, 'step'>): string =>
    shortenStatement(step.text, STATEMENT_SHOWN_MAX);
  const values = Object.values(row).map((value) => value ?? 'null');
  const message = [
    `${kind} in table "${table}", at the row (${Object.keys(row).join(', ')})=(${values.join(', ')})`,
    `  one transaction reads:  ${shown(read)}`,
    `  another one writes:     ${shown(missed)}`,
    `  the first one ${kind === 'read skew' ? 'reads: ' : 'writes:'}   ${shown(write)}`,
    ...(columns.length > 0 ? [`  affected columns:       ${columns.join(', ')}`] : []),
    `  ${ADVICE[kind]}`,
  ].join('\n');
  return {
    kind,
    table,
    row,
    columns,
    read: shown(read),
    concurrentWrite: shown(missed),
    write: shown(write),
    message,
  };
}

/** Returns the row as the write left it, or as it was before a delete. Values outside the row are omitted. */
function rowOf({ table, key, before, after, step }: Write): Race['row'] {
  const values = codecOf(table).readRow({ key, value: after ?? before ?? new Uint8Array() });
  const entries = table.columns.flatMap(({ name, type, isHidden }, i) => {
    const value = values[i] ?? null;
    if (isHidden || hasUnfetched([value])) return [];
    const text = value === null ? null : encodeText(type, value, step.format);
    const isLong = text !== null && text.length > VALUE_SHOWN_MAX;
    return [[name, isLong ? `${text.slice(0, VALUE_SHOWN_MAX)}...` : text] as const];
  });
  return Object.fromEntries(entries);
}
