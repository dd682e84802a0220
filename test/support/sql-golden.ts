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
 * To split a range, use ALTER TABLE ... SPLIT AT. `script-marks.ts` describes the comments that begin with `# differs`.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import type { ScriptClient } from './script-client.ts';
import { clientOf } from './script-client.ts';
import type { ScriptHost } from './script-host.ts';
import type { Command, Reply, Step } from './script-replies.ts';
import { prefixOf, stepLines } from './script-replies.ts';

/** A server that runs scripts: Quorate in this process, or PostgreSQL. */
export interface ScriptServer extends Pick<ScriptHost, 'advance' | 'run' | 'afterStatement'> {
  connect(database: string | undefined): Promise<ScriptClient>;
}

interface Actor {
  readonly client: ScriptClient;
  running: Promise<Reply | undefined> | undefined;
}

interface Block {
  readonly text: string;
  /** The lines before `---`. */
  readonly head: readonly string[];
  readonly commands: readonly Command[];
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
  const runner = new Runner(serverOf(host));
  const out: string[] = [];
  for (const { text, head, commands } of parseBlocks(source)) {
    const output: string[] = [];
    for (const command of commands) {
      if (runner.isBlocked(command.actor))
        throw new Error(`the session of "${command.line}" is still blocked`);
      output.push(...stepLines(await runner.run(command)));
    }
    out.push(commands.length === 0 ? text : [...head, '---', ...output].join('\n'));
  }
  out.push(...(await catalogProblems(runner)));
  await runner.finish();
  return out.join('\n\n') + '\n';
}

/** Runs the catalog consistency check in a new session. Each problem is marked, so it never becomes expected output. */
async function catalogProblems(runner: Runner): Promise<string[]> {
  const output: string[] = [];
  for (const command of parseCommands(['check:> SELECT * FROM quorate_check_catalog()']))
    output.push(...stepLines(await runner.run(command)));
  return output.filter((line) => line !== 'check: SELECT 0').map((line) => `!! ${line}`);
}

export function serverOf(host: ScriptHost): ScriptServer {
  return {
    connect: async (database) => clientOf(await host.open(database)),
    advance: (ms) => host.advance(ms),
    run: (pending, text) => host.run(pending, text),
    afterStatement: async (text) => host.afterStatement?.(text),
  };
}

/** Returns the statements that a script's default session sends as plain Query messages. */
export function queryMessagesOf(source: string): string[] {
  return parseBlocks(source)
    .flatMap(({ commands }) => commands)
    .filter(({ actor, verb, data }) => actor === '' && verb === '' && data.length === 0)
    .map(({ text }) => text);
}

export class Runner {
  readonly #server: ScriptServer;
  readonly #actors = new Map<string, Actor>();
  #failure: Error | undefined;

  constructor(server: ScriptServer) {
    this.#server = server;
  }

  isBlocked(actor: string): boolean {
    return this.#actors.get(actor)?.running !== undefined;
  }

  /** The command's session must not be blocked. */
  async run(command: Command): Promise<Step> {
    if (command.verb.startsWith('advance')) {
      await this.#server.advance(Number(/ms=(\d+)/.exec(command.verb + command.text)?.[1] ?? 0));
      return this.#drain(command);
    }
    const actor = await this.#actor(command.actor);
    if (command.verb === 'leave') {
      actor.client.close();
      this.#actors.delete(command.actor);
      return this.#drain(command);
    }
    actor.running = actor.client.send(command).catch((error: unknown) => {
      this.#failure ??= new Error(`"${command.line}": ${String(error)}`, { cause: error });
      return undefined;
    });
    const step = await this.#drain(command, command.text);
    if (this.isBlocked(command.actor)) return { ...step, isBlocked: true };
    if (!command.mustFail) await this.#server.afterStatement?.(command.text);
    return step;
  }

  async finish(): Promise<void> {
    for (const actor of this.#actors.values()) actor.client.close();
    await this.#server.run(() => 0);
  }

  /** Runs until every statement has finished or is blocked. */
  async #drain(command: Command, text?: string): Promise<Step> {
    const pending = new Set<Actor>();
    const ended = new Map<Actor, Reply | undefined>();
    for (const actor of this.#actors.values()) {
      if (actor.running === undefined) continue;
      pending.add(actor);
      void actor.running.then((reply) => ended.set(actor, reply));
    }
    await this.#server.run(() => {
      for (const actor of ended.keys()) if (pending.delete(actor)) actor.running = undefined;
      return this.#failure === undefined ? pending.size : 0;
    }, text);
    if (this.#failure !== undefined) throw this.#failure;
    // Print in the order in which the sessions were opened, because the order of completion is not specified.
    const replies = [...this.#actors.values()]
      .filter((actor) => !pending.has(actor))
      .flatMap((actor) => ended.get(actor) ?? []);
    const notifications = [...this.#actors].flatMap(([name, { client }]) =>
      client
        .notifications()
        .map((each) => `${prefixOf(name)}notified: ${each.channel} "${each.payload}"`),
    );
    return { command, replies, notifications, isBlocked: false };
  }

  async #actor(name: string): Promise<Actor> {
    let actor = this.#actors.get(name);
    if (actor === undefined) {
      actor = { client: await this.#server.connect(name.split('@')[1]), running: undefined };
      this.#actors.set(name, actor);
    }
    return actor;
  }
}

export function parseBlocks(source: string): Block[] {
  return source
    .replace(/\n+$/, '')
    .split(/\n{2,}/)
    .map((text) => {
      const lines = text.split('\n');
      const end = lines.indexOf('---');
      const head = end < 0 ? lines : lines.slice(0, end);
      return { text, head, commands: parseCommands(head) };
    });
}

function parseCommands(lines: readonly string[]): Command[] {
  const commands: Command[] = [];
  let comments: string[] = [];
  for (const line of lines) {
    if (line.startsWith('#')) {
      comments.push(line);
      continue;
    }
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
      comments,
      actor,
      verb: verb.trim(),
      text,
      data: [],
      mustFail: fail === '!',
      showTypes: types === 'types',
    });
    comments = [];
  }
  return commands;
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
