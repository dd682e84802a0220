/**
 * Simulates a browser that shows a console view. It polls the same routes at the same intervals, over persistent
 * connections.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../base/errors.ts';
import type { InSession, ReportRequest, SessionAnswer } from '../../src/app/console/api.ts';

export const VIEWS = ['live', 'health', 'data', 'statements', 'activity', 'backups'] as const;
export type View = (typeof VIEWS)[number];

interface Poll {
  readonly route: string;
  readonly everyMs: number;
  readonly body?: InSession & ReportRequest;
}

export class Viewer {
  readonly #httpPort: number;
  readonly #polls: Readonly<Record<View, readonly Poll[]>>;

  static async open(httpPort: number): Promise<Viewer> {
    const answer = JSON.parse(await fetchRoute(httpPort, 'session', {})) as SessionAnswer;
    if ('error' in answer) throw new QuorateError('bench', answer.error.message);
    return new Viewer(httpPort, { session: answer.session });
  }

  private constructor(httpPort: number, session: InSession) {
    this.#httpPort = httpPort;
    const report = (name: ReportRequest['name'], everyMs: number): Poll => {
      return { route: 'session/report', everyMs, body: { ...session, name } };
    };
    this.#polls = {
      live: [{ route: 'picture', everyMs: 500 }],
      health: [
        { route: 'figures', everyMs: 2000 },
        { route: 'history', everyMs: 5000 },
      ],
      data: [report('data', 5000)],
      statements: [report('statements', 5000)],
      activity: [report('activity', 2000), report('failures', 10_000)],
      backups: [report('backups', 2000)],
    };
  }

  async whileViewing<T>(view: View, work: () => Promise<T>): Promise<T> {
    const done = work();
    let isOver = false;
    let last: Promise<unknown> = Promise.resolve();
    const over = Promise.allSettled([done]).then(() => (isOver = true));
    const poll = async ({ route, everyMs, body }: Poll): Promise<void> => {
      while (!isOver) {
        const pause = Promise.race([sleep(everyMs), over]);
        // A console session refuses concurrent requests, so they are sent one at a time.
        last = last.then(() => fetchRoute(this.#httpPort, route, body));
        await Promise.all([last, pause]);
      }
    };
    const [result] = await Promise.all([done, ...this.#polls[view].map(poll)]);
    return result;
  }
}

async function fetchRoute(
  httpPort: number,
  route: string,
  body: object | undefined,
): Promise<string> {
  const headers = { 'content-type': 'application/json' };
  const request = body === undefined ? {} : { method: 'POST', headers, body: JSON.stringify(body) };
  const response = await fetch(`http://127.0.0.1:${httpPort}/console/api/${route}`, request);
  const text = await response.text();
  if (!response.ok) throw new QuorateError('bench', `${route}: ${text}`);
  return text;
}
