/**
 * Runs golden SQL scripts. A script consists of blocks separated by blank lines. Each block has `# comments`, commands,
 * a line `---`, and the expected output. `GOLDEN_UPDATE=1` rewrites the expected output.
 *
 *   > SQL                  run as a Query message; lines indented by two spaces continue the statement
 *   c1:> SQL               run in session c1; if it blocks, print `c1: blocked` now and its output later
 *   c1@shop:> SQL          run in a session of database shop; `c1@shop:leave` closes that session
 *   !> SQL                 expect an error; an unexpected error or success is marked `!!` in the output
 *   | data                 one line of CopyData for the preceding COPY
 *   [types]> SQL           also print the columns and their types
 *   prepare p> SQL         send Parse and Describe
 *   execute p [max=n] v..  send Bind, Execute and Sync; values are text or `null`, separated by spaces
 *   more                   continue a portal that `max` has suspended
 *   advance ms=n           advance the clock and fire the timers that are due
 *
 * To split a range, use ALTER TABLE ... SPLIT AT.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { RETRY_HINT, SqlError } from '../../sql/errors/sql-error.ts';
import type { Session } from '../../sql/session/session-api.ts';
import { decodeText } from '../../sql/types/text-format.ts';
import { formatType } from '../../sql/types/type-registry.ts';
import type { Result } from '../../src/app/sim/collecting-sink.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import type { ScriptHost } from './script-host.ts';

interface Command {
  readonly line: string;
  readonly actor: string;
  readonly verb: string;
  readonly mustFail: boolean;
  readonly showTypes: boolean;
  text: string;
  readonly data: string[];
}

interface Actor {
  readonly session: Session;
  running: Promise<void> | undefined;
  output: string[];
}

const COMMAND =
  /^(?:([\w@]+):)?(!)?(?:\[(types)\])?((?:prepare|execute|advance|more|leave)\b[^>]*)?(>)?\s?(.*)$/;

/**
 * Runs a script and throws if its output differs from the expected output. With `GOLDEN_UPDATE=1`, rewrites the file
 * instead, unless the output has a `!!` mark. The routes that EXPLAIN prints may differ if row programs are off.
 */
export async function runGolden(file: string, host: ScriptHost): Promise<void> {
  const source = readFileSync(file, 'utf8');
  const actual = await replay(source, host);
  const shown = (text: string): string =>
    host.rowPrograms === 'off' ? text.replaceAll(/\bRoute\b.*/g, 'Route') : text;
  if (shown(actual) === shown(source)) return;
  if (process.env['GOLDEN_UPDATE'] === '1' && !/^([\w@]+: )?!!/m.test(actual)) {
    writeFileSync(file, actual);
    return;
  }
  throw new Error(`${file}\n${firstDifference(shown(source), shown(actual))}`);
}

export async function replay(source: string, host: ScriptHost): Promise<string> {
  const runner = new Runner(host);
  const blocks = source.replace(/\n+$/, '').split(/\n{2,}/);
  const out: string[] = [];
  for (const block of blocks) out.push(await runner.block(block));
  out.push(...(await runner.catalogProblems()));
  await runner.finish();
  return out.join('\n\n') + '\n';
}

/**
 * Normalizes EXPLAIN output. Removes the blank line before `Route:`, and removes estimates unless the statement
 * specifies COSTS.
 */
function withoutEstimates({ text }: Command, all: readonly string[]): readonly string[] {
  const lines = all.filter(
    (line, i) => line !== '(empty text)' || !/^(Route|No Row Program): /.test(all[i + 1] ?? ''),
  );
  if (/\bcosts\b/i.test(text)) return lines;
  return lines.map((line) => line.replace(/ {2}\(cost=\S+ rows=\d+ width=\d+\)/, ''));
}

/** Returns the statements that a script's default session sends as plain Query messages. */
export function queryMessagesOf(source: string): string[] {
  return source
    .trimEnd()
    .split(/\n{2,}/)
    .flatMap((block) => parseCommands(block.replace(/\n---(\n.*)?$/s, '').split('\n')))
    .filter(({ actor, verb, data }) => actor === '' && verb === '' && data.length === 0)
    .map(({ text }) => text);
}

class Runner {
  readonly #host: ScriptHost;
  readonly #actors = new Map<string, Actor>();
  #failure: Error | undefined;

  constructor(host: ScriptHost) {
    this.#host = host;
  }

  async block(block: string): Promise<string> {
    const lines = block.split('\n');
    const end = lines.indexOf('---');
    const head = end < 0 ? lines : lines.slice(0, end);
    const commands = parseCommands(head);
    if (commands.length === 0) return block;
    const output: string[] = [];
    for (const command of commands) output.push(...(await this.#run(command)));
    return [...head, '---', ...output].join('\n');
  }

  /** Runs the catalog consistency check in a new session. Each problem is marked, so it never becomes expected output. */
  async catalogProblems(): Promise<string[]> {
    const output: string[] = [];
    for (const command of parseCommands(['check:> SELECT * FROM quorate_check_catalog()']))
      output.push(...(await this.#run(command)));
    return output.filter((line) => line !== 'check: SELECT 0').map((line) => `!! ${line}`);
  }

  async finish(): Promise<void> {
    for (const actor of this.#actors.values()) actor.session.close();
    await this.#host.run(() => 0);
  }

  async #run(command: Command): Promise<string[]> {
    if (command.verb.startsWith('advance')) {
      await this.#host.advance(Number(/ms=(\d+)/.exec(command.verb + command.text)?.[1] ?? 0));
      return this.#drain();
    }
    const actor = await this.#actor(command.actor);
    if (actor.running !== undefined) throw new Error(`${command.actor} is still blocked`);
    if (command.verb === 'leave') {
      actor.session.close();
      this.#actors.delete(command.actor);
      return this.#drain();
    }
    const prefix = command.actor === '' ? '' : `${command.actor}: `;
    actor.running = this.#execute(command, actor)
      .catch((error: unknown) => {
        if (!(error instanceof SqlError)) {
          this.#failure ??= new Error(`"${command.line}": ${String(error)}`, { cause: error });
          return;
        }
        if (!command.mustFail) actor.output.push(`!! not expected to fail: ${command.line}`);
        actor.output.push(...errorLines(error));
      })
      .then(() => {
        actor.output = actor.output.map((line) => prefix + line);
      });
    const lines = await this.#drain(command.text);
    if (this.#isBlocked(actor)) lines.push(`${prefix}blocked`);
    else if (!command.mustFail) await this.#host.afterStatement?.(command.text);
    return lines;
  }

  /** Runs until every statement has finished or is blocked, and returns the output of the finished ones. */
  async #drain(text?: string): Promise<string[]> {
    const ended = new Map<Actor, string[]>();
    const pending = new Map<Actor, boolean>();
    for (const actor of this.#actors.values()) {
      if (actor.running === undefined) continue;
      pending.set(actor, false);
      void actor.running.then(() => pending.set(actor, true));
    }
    await this.#host.run(() => {
      for (const [actor, isDone] of pending) {
        if (!isDone) continue;
        pending.delete(actor);
        actor.running = undefined;
        ended.set(actor, actor.output);
        actor.output = [];
      }
      return this.#failure === undefined ? pending.size : 0;
    }, text);
    if (this.#failure !== undefined) throw this.#failure;
    // Print in the order in which the sessions were opened, because the order of completion is not specified.
    const lines = [...this.#actors.values()].flatMap((actor) => ended.get(actor) ?? []);
    for (const [name, { session }] of this.#actors) {
      const prefix = name === '' ? '' : `${name}: `;
      const heard = session.notifications();
      lines.push(...heard.map((each) => `${prefix}notified: ${each.channel} "${each.payload}"`));
    }
    return lines;
  }

  async #execute(command: Command, actor: Actor): Promise<void> {
    const { session } = actor;
    const sink = new CollectingSink(() => session.format());
    sink.copyInput = command.data.map((line) => Buffer.from(line + '\n'));
    const finish = (): void => {
      for (const notice of sink.notices) {
        actor.output.push(`${notice.severity} ${notice.sqlState}: ${notice.message}`);
      }
      for (const result of sink.results)
        actor.output.push(...withoutEstimates(command, resultLines(result, command.showTypes)));
      for (const [name, value] of sink.parameters) actor.output.push(`${name} = ${value}`);
    };
    try {
      if (command.verb === '') await session.simpleQuery(command.text, sink);
      else await this.#extended(command, session, sink, actor);
    } catch (error) {
      finish();
      throw error;
    }
    finish();
    if (command.mustFail) actor.output.push(`!! expected to fail: ${command.line}`);
  }

  async #extended(
    command: Command,
    session: Session,
    sink: CollectingSink,
    actor: Actor,
  ): Promise<void> {
    const [verb = '', name = '', ...words] = command.verb.trim().split(/\s+/);
    try {
      if (verb === 'prepare') {
        await session.parse(name, command.text, []);
        const { parameterTypes, columns } = await session.describeStatement(name);
        const shown = columns?.map((c) => `${c.name}:${formatType(c.type)}`).join(', ') ?? 'none';
        actor.output.push(`(${parameterTypes.map(formatType).join(', ')}) -> ${shown}`);
      } else {
        const max = /max=(\d+)/.exec(command.verb)?.[1];
        if (verb === 'execute') {
          const { parameterTypes } = await session.describeStatement(name);
          const values = words.filter((word) => !word.startsWith('max='));
          const decoded = values.map((word, i) => {
            const type = parameterTypes[i];
            if (word === 'null' || type === undefined) return null;
            return decodeText(type, word.replaceAll('_', ' '), session.reading());
          });
          session.bind('', name, decoded);
        }
        await session.describePortal('');
        await session.execute('', Number(max ?? 0), max === undefined, sink);
      }
      if (!command.verb.includes('max=')) await session.sync();
    } catch (error) {
      session.fail();
      await session.sync();
      throw error;
    }
  }

  #isBlocked(actor: Actor): boolean {
    return actor.running !== undefined;
  }

  async #actor(name: string): Promise<Actor> {
    let actor = this.#actors.get(name);
    if (actor === undefined) {
      actor = {
        session: await this.#host.open(name.split('@')[1]),
        running: undefined,
        output: [],
      };
      this.#actors.set(name, actor);
    }
    return actor;
  }
}

function parseCommands(lines: readonly string[]): Command[] {
  const commands: Command[] = [];
  for (const line of lines) {
    if (line.startsWith('#')) continue;
    const last = commands.at(-1);
    if (line.startsWith('  ') && last !== undefined) {
      last.text += '\n' + line.slice(2);
      continue;
    }
    if (line === '|' || line.startsWith('| ')) {
      if (last === undefined) throw new Error(`data without COPY: ${line}`);
      last.data.push(line.slice(2));
      continue;
    }
    const match = COMMAND.exec(line);
    if (match === null) throw new Error(`cannot read: ${line}`);
    const [, actor = '', fail, types, verb = '', mark, text = ''] = match;
    if (verb === '' && mark === undefined) throw new Error(`unknown command: ${line}`);
    commands.push({
      line,
      actor,
      verb: verb.trim(),
      text,
      data: [],
      mustFail: fail === '!',
      showTypes: types === 'types',
    });
  }
  return commands;
}

function resultLines(result: Result, showTypes: boolean): string[] {
  const lines: string[] = [];
  if (showTypes && result.columns !== undefined) {
    lines.push(result.columns.map((c) => `${c.name}:${formatType(c.type)}`).join(', '));
  }
  for (const row of result.rows) lines.push(row.map((value) => value ?? 'NULL').join('|'));
  if (result.tag !== undefined) lines.push(result.tag);
  // Replace empty lines, because one would end the script's block.
  return lines
    .flatMap((line) => line.split('\n'))
    .map((line) => (line === '' ? '(empty text)' : line));
}

function errorLines(error: SqlError): string[] {
  const at = error.position === undefined ? '' : ` at ${error.position}`;
  const lines = [`ERROR ${error.sqlState}: ${error.message}${at}`];
  // Omit the explanation of a serialization conflict, because it depends on how rows are distributed over ranges.
  const isConflict = error.sqlState === '40001';
  if (error.detail !== undefined && !isConflict)
    lines.push(`  DETAIL: ${error.detail.replaceAll('\n', '\n    ')}`);
  if (error.context !== undefined) lines.push(`  CONTEXT: ${error.context}`);
  if (error.hint !== undefined) lines.push(`  HINT: ${isConflict ? RETRY_HINT : error.hint}`);
  return lines.flatMap((line) => line.split('\n'));
}

function firstDifference(expected: string, actual: string): string {
  const a = expected.split('\n');
  const b = actual.split('\n');
  for (let i = 0; i < Math.max(a.length, b.length); i++) {
    if (a[i] === b[i]) continue;
    const context = a.slice(Math.max(0, i - 8), i).map((line) => `  ${line}`);
    return [`line ${i + 1}`, ...context, `- ${a[i] ?? '(end)'}`, `+ ${b[i] ?? '(end)'}`].join('\n');
  }
  return 'same';
}
