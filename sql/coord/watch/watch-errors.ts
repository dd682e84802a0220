/** The errors that end a watch. */
import type { Timestamp } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { WatchEvent } from './watch-event.ts';

export const LIST_AGAIN =
  'List the rows again together with coord.revision(), and watch from that revision.';

export function cannotResume(after: Timestamp, detail: string): SqlError {
  return new SqlError(SQLSTATE.SNAPSHOT_TOO_OLD, `cannot watch from revision ${after}`, {
    detail,
    hint: LIST_AGAIN,
  });
}

export function revisionTooLarge(ts: Timestamp, detail: string): SqlError {
  return new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, `revision ${ts} is too large for a watch`, {
    detail,
    hint: `${LIST_AGAIN} To skip its changes instead, pass after => ${ts}.`,
  });
}

export function tableDropped(name?: string): SqlError {
  const subject = name === undefined ? 'a watched table' : `watched table "${name}"`;
  return new SqlError(SQLSTATE.UNDEFINED_TABLE, `${subject} was dropped`);
}

/** Returns the error for an event that a watch cannot continue after, or undefined for an ordinary change. */
export function errorOfEvent({ kind, ts, table }: WatchEvent): SqlError | undefined {
  switch (kind) {
    case 'drop':
      return tableDropped(table.name);
    case 'new key': {
      const detail = `The primary key of table "${table.name}" was changed at revision ${ts}.`;
      return cannotResume((ts - 1) as Timestamp, detail);
    }
    case 'overflow':
      return revisionTooLarge(
        ts,
        `It attached, detached, dropped or truncated a large partition or child of table "${table.name}".`,
      );
    default:
      return undefined;
  }
}
