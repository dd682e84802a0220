/** A hook that polls a report while its tab is shown. */
import { useMemo, useState } from 'preact/hooks';
import type { ReportAnswer, Reports } from '../../api.ts';
import type { ViewProps } from '../view-props.ts';
import { post } from './requests.ts';
import { LoginRefusal } from './sql-session.ts';
import { usePoll } from './use-poll.ts';

interface Options {
  readonly everyMs: number;
  readonly argument?: string | undefined;
  /** Defaults to the login's database. */
  readonly database?: string | undefined;
}

export interface Polled<Data> {
  /** The latest answer for the current user, database and argument. Undefined until there is one. */
  readonly data: Data | undefined;
  /** The message of the last request, if it failed. */
  readonly failure: string | undefined;
  readonly needsLogin: boolean;
  /** Fetches the report again without waiting for the next poll. */
  readonly refresh: () => void;
}

export function useReport<Name extends keyof Reports>(
  name: Name,
  { about, sessions, isShown }: ViewProps,
  { everyMs, argument, database }: Options,
): Polled<ReportAnswer<Name>> {
  const subject = useMemo(() => ({}), [sessions, argument, database]);
  const [refreshes, setRefreshes] = useState(0);
  const topic = useMemo(() => ({}), [subject, refreshes]);
  const [latest, setLatest] = useState<{ subject: object; data: ReportAnswer<Name> }>();
  const [refused, setRefused] = useState<object>();
  const failure = usePoll(
    () =>
      sessions
        .use((id) => post('/console/api/session/report', { ...id, name, argument }), database)
        .catch((error: unknown) => {
          setRefused(error instanceof LoginRefusal && error.needsOtherLogin ? subject : undefined);
          throw error;
        }),
    (data) => {
      // The session's node may be cut off. The demo opens the next session on its best connected node.
      if (about.node === undefined && data.problems.length > 0) sessions.close();
      setLatest({ subject, data: data as ReportAnswer<Name> });
    },
    isShown ? everyMs : undefined,
    topic,
  );
  return {
    data: latest?.subject === subject ? latest.data : undefined,
    failure,
    needsLogin: failure !== undefined && refused === subject,
    refresh: () => setRefreshes((count) => count + 1),
  };
}
