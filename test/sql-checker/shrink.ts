/** Shrinks a failing round, and prints a round as a script. */
import { formatResponse } from './connection.ts';
import type { Recording } from './player.ts';
import type { Message, Program, Round, SessionScript } from './script.ts';
import { withLiterals } from './script.ts';

export interface Failure {
  readonly recording: Recording;
  readonly violation: string;
}

/** How often a driver plays a round before it concludes that the failure is gone. */
export const REPETITIONS = 20;
/** The default number of simplifications to try. */
export const SHRINKS_MAX = 150;

/** Plays a round several times, because its failure depends on timing. Returns the first failure. */
export type Reproduce = (round: Round) => Promise<Failure | undefined>;

/** Takes any simplification that still fails, until none does or `triesMax` rounds were tried. */
export async function shrink(
  first: Failure,
  reproduce: Reproduce,
  triesMax: number,
): Promise<Failure> {
  let best = first;
  let position = 0;
  for (let tries = 0, misses = 0; tries < triesMax; tries++) {
    const candidates = simplerRounds(best.recording.round);
    const candidate = candidates[position % candidates.length];
    if (candidate === undefined || misses >= candidates.length) break;
    const failure = await reproduce(candidate);
    if (failure === undefined) position++;
    misses = failure === undefined ? misses + 1 : 0;
    best = failure ?? best;
  }
  return best;
}

/** Returns the rounds that are one step simpler, with the largest steps first. */
function simplerRounds({ fixture, sessions }: Round): Round[] {
  const inPrograms = (edit: (programs: readonly Program[]) => Program[][]): SessionScript[][] =>
    editOne(sessions, (session) =>
      edit(session.programs).map((programs) => ({ ...session, programs })),
    );
  const inMessages = (edit: (message: Message) => Message[]): SessionScript[][] =>
    inPrograms((programs) => editOne(programs, (program) => editOne(program, edit)));
  return [
    ...withoutOne(sessions),
    ...inPrograms(withoutOne),
    ...inMessages((message) =>
      withoutOne(message.statements)
        .filter((_, i) => message.statements[i]?.isEssential !== true)
        .map((statements) => ({ ...message, statements })),
    ),
    ...inMessages((message) =>
      message.form === 'simple' && !message.isPipelined
        ? []
        : [
            {
              ...message,
              form: 'simple',
              isPipelined: message.isPipelined && message.statements.length > 1,
            },
          ],
    ),
  ]
    .map((each) => ({ fixture, sessions: each.map(withoutEmptyMessages) }))
    .filter((round) => JSON.stringify(round.sessions) !== JSON.stringify(sessions));
}

function withoutOne<T>(list: readonly T[]): T[][] {
  return list.map((_, i) => list.toSpliced(i, 1));
}

function editOne<T>(list: readonly T[], edit: (element: T) => readonly T[]): T[][] {
  return list.flatMap((element, i) => edit(element).map((edited) => list.with(i, edited)));
}

function withoutEmptyMessages(session: SessionScript): SessionScript {
  const programs = session.programs
    .map((program) => program.filter(({ statements }) => statements.length > 0))
    .filter((program) => program.length > 0);
  return { ...session, programs };
}

export function reportOf(roundNumber: number, found: Failure, shrunk: Failure): string {
  const report = `Round ${roundNumber}:\n${formatFailure(found)}`;
  return shrunk === found ? report : `${report}\n\nShrunk:\n${formatFailure(shrunk)}`;
}

/** Prints the requests in the order in which they were sent. `s0@3..8` is session 0, from event 3 to event 8. */
function formatFailure({ recording: { round, requests }, violation }: Failure): string {
  const { name, reset, login, recover } = round.fixture;
  const lines = [`-- the tables of the theme "${name}", after: ${reset.replaceAll(/\s+/g, ' ')}`];
  for (const [i, { node, tuning }] of round.sessions.entries()) {
    const start = [...tuning, login, recover].filter((sql) => sql !== undefined);
    lines.push([`-- s${i} is on node ${node}`, ...start].join('; '));
  }
  for (const request of requests.toSorted((a, b) => a.sent - b.sent)) {
    const { session, sent, received, form, statements, reply } = request;
    const head = `s${session}@${sent}..${received}${form === 'simple' ? '' : ` ${form}`}`.padEnd(
      19,
    );
    for (const [i, { sql }] of statements.entries()) {
      const responses = reply.responses.slice(i, i + 1 < statements.length ? i + 1 : undefined);
      const missing = reply.status === undefined ? 'connection lost' : 'not run';
      const result = responses.map((each) => formatResponse(sql, each)).join(', then ') || missing;
      lines.push(`${i === 0 ? head : ' '.repeat(head.length)} ${withLiterals(sql)};  -- ${result}`);
    }
  }
  return [...lines, violation].join('\n');
}
