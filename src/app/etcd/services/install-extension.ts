/** Creates the `coord` extension in the database of etcd's keys. */
import type { ResultSink, SessionFactory } from '../../../../sql/session/session-api.ts';
import { internalError } from '../../../../sql/errors/sql-error.ts';

const ignore = (): undefined => undefined;

function noCopy(): never {
  throw internalError('CREATE EXTENSION began a COPY');
}

const NO_CLIENT: ResultSink = {
  columns: ignore,
  row: ignore,
  complete: ignore,
  suspended: ignore,
  empty: ignore,
  notice: ignore,
  parameter: ignore,
  beginResults: ignore,
  hasSentResults: () => false,
  discardResults: ignore,
  copyIn: noCopy,
  copyOut: noCopy,
  copyData: noCopy,
  copyDone: noCopy,
};

export async function installExtension(sessions: SessionFactory, database: string): Promise<void> {
  // No role has an empty name, so the session acts as a superuser.
  const options = { user: '', database, parameters: new Map<string, string>(), processId: 0 };
  const session = await sessions.open({ ...options, onFatal: () => session.close() });
  try {
    await session.simpleQuery('CREATE EXTENSION IF NOT EXISTS coord', NO_CLIENT);
  } finally {
    session.close();
  }
}
