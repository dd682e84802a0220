/** Runs statements and scripts on one connection, and prints their results and errors. */
import { isUtf8 } from 'node:buffer';
import process from 'node:process';
import { QuorateError } from '../../../../base/errors.ts';
import type { WireClient } from '../../../app/client/wire-client.ts';
import { printable } from '../../../app/terminal/printable.ts';
import { printableLines } from '../../../app/terminal/output.ts';
import { describeError, lineOfError } from '../../../app/terminal/error-report.ts';
import type { DescribeCommand } from './describe/describe-command.ts';
import { parseDescribe, runDescribe } from './describe/describe-command.ts';
import { PROMPT_HELP, replyToWord } from './prompt-words.ts';
import type { ResultFormat } from './result-table.ts';
import { printResult } from './result-table.ts';
import type { ScriptReader } from './script-reader.ts';
import { SCRIPT_TEXT_BYTES_MAX, ScriptError, tooLong } from './script-reader.ts';
import type { ScriptItem } from '../../../app/client/statement-splitter.ts';
import { StatementSplitter } from '../../../app/client/statement-splitter.ts';

export interface Script {
  /** Supplies the statements, and the data of `COPY FROM STDIN`. */
  readonly reader: ScriptReader;
  /** The argument of `-f`. Messages then begin with the file's name and the line. */
  readonly file?: string;
  /** Set on a terminal, where no error ends the session. */
  readonly isInteractive?: boolean;
}

export interface RunnerOptions {
  readonly format: ResultFormat;
  readonly stopsOnError: boolean;
  /** Returns the psql command line for this connection with these arguments. */
  readonly psql: (args: readonly string[]) => string;
}

const COPY_FROM_STDIN = /^(?:\/\*.*?\*\/\s*)?copy\s[^';]*\sfrom\s+stdin\b/is;
const BEGINS_TRANSACTION = /\b(?:begin|start)\b/i;

export class ScriptRunner {
  /** Set once a statement or a script has failed. */
  hasFailed = false;
  /** Set once nothing more may run. */
  isStopped = false;
  /** psql's `ON_ERROR_STOP`. */
  stopsOnError: boolean;
  /** True while the server is running a statement or waiting for its `COPY` data. */
  isBusy = false;
  readonly splitter = new StatementSplitter();
  readonly #client: WireClient;
  readonly #options: RunnerOptions;

  constructor(client: WireClient, options: RunnerOptions) {
    this.#client = client;
    this.#options = options;
    this.stopsOnError = options.stopsOnError;
  }

  /** Runs the text of `-c` as one query, and so in one transaction. `input` is standard input. */
  async runCommand(command: string, input: ScriptReader): Promise<void> {
    const text = Buffer.from(command).toString('latin1');
    if (!command.trimStart().startsWith('\\')) await this.#send(text, 1, { reader: input });
    else await this.#onBackslash({ kind: 'backslash', text, line: 1 }, { reader: input });
  }

  /** Runs a statement that the user did not write, without printing its tag. */
  async runSilently(text: string, input: ScriptReader): Promise<void> {
    await this.#send(text, 1, { reader: input }, { omitsTags: true });
  }

  async runScript(script: Script): Promise<void> {
    try {
      await this.#runLines(script);
    } catch (error) {
      if (!(error instanceof ScriptError)) throw error;
      this.#stop(placeOf(script, script.reader.lineNumber + 1), error.message);
    } finally {
      this.splitter.finish();
    }
  }

  async #runLines(script: Script): Promise<void> {
    const { reader } = script;
    const { splitter } = this;
    for (let text = await reader.line(); text !== undefined; text = await reader.line()) {
      if (script.isInteractive === true) {
        const reply = replyToWord(text, splitter);
        if (reply.text !== undefined) process.stdout.write(`${reply.text}\n`);
        if (reply.action === 'quit') return;
        if (reply.action === 'skip') continue;
      } else if (splitter.pendingBytes === 0 && /^\s*(?:exit|quit)\s*$/.test(text)) return;
      if (text.includes('\0')) {
        const problem = 'the line contains a zero byte, so this is not a SQL script in UTF-8';
        this.#stop(placeOf(script, reader.lineNumber), problem);
        return;
      }
      if (splitter.pendingBytes + text.length > SCRIPT_TEXT_BYTES_MAX) throw tooLong('statement');
      for (const item of splitter.push(text, reader.lineNumber)) {
        if (item.kind === 'statement') await this.#runStatement(item, script);
        else if ((await this.#onBackslash(item, script)) === 'quit') return;
        if (this.isStopped) return;
      }
    }
    if (this.isStopped) return;
    for (const item of splitter.finish()) await this.#runStatement(item, script);
  }

  async #runStatement({ text, line }: ScriptItem, script: Script): Promise<void> {
    const hasReadData = await this.#send(text, line, script);
    if (hasReadData || this.isStopped || script.isInteractive === true) return;
    // The rows of a COPY that the server has refused must not run as SQL.
    if (COPY_FROM_STDIN.test(text)) await script.reader.skipCopyData();
  }

  /**
   * On a terminal, opens a new session without repeating the statement. It does not if the next lines may belong to a
   * transaction, because each of them would then commit separately.
   */
  async #onLost(text: string, script: Script): Promise<void> {
    const client = this.#client;
    const problem =
      'the connection was lost. If the statement was committing, it may have taken effect.';
    const isInTransaction = client.transactionStatus !== 'I' || BEGINS_TRANSACTION.test(text);
    const isOpen =
      script.isInteractive === true &&
      !isInTransaction &&
      (await client.openSession().then(
        () => true,
        () => false,
      ));
    if (!isOpen) this.#stop('', problem);
    else
      process.stderr.write(
        `${problem}\nConnected again. The new session has the default settings.\n`,
      );
  }

  /** Returns whether the statement has read `COPY` data from the script. */
  async #send(
    text: string,
    line: number,
    script: Script,
    format = this.#options.format,
  ): Promise<boolean> {
    const client = this.#client;
    const bytes = Buffer.from(text, 'latin1');
    const report = (error: unknown): void => {
      const isLatin = client.parameters.get('client_encoding') !== 'UTF8';
      const statement = isLatin ? text : bytes.toString();
      const place = placeOf(script, line + lineOfError(error, statement) - 1);
      process.stderr.write(`${place}${describeError(error, statement)}\n`);
    };
    let hasReadData = false;
    client.onNotice = report;
    this.isBusy = true;
    try {
      await client.stream(bytes, {
        onResult: (result) => printResult(result, format),
        onCopyData: (data) => void process.stdout.write(Buffer.from(data)),
        copyInput: (isBinary) => {
          hasReadData = true;
          if (script.isInteractive === true) process.stderr.write('Enter the rows, and then \\.\n');
          return this.#copyData(script.reader, isBinary);
        },
      });
    } catch (error) {
      if (error instanceof ScriptError) throw error;
      report(withEncodingHint(error, bytes));
      await this.#onFailure(text, script);
    } finally {
      this.isBusy = false;
    }
    this.splitter.hasStandardStrings =
      client.parameters.get('standard_conforming_strings') !== 'off';
    return hasReadData;
  }

  async #describe(command: DescribeCommand, line: number, script: Script): Promise<void> {
    this.isBusy = true;
    try {
      await runDescribe(this.#client, command, this.#options.format);
    } catch (error) {
      const report = error instanceof QuorateError ? error.message : describeError(error);
      process.stderr.write(`${placeOf(script, line)}${report}\n`);
      await this.#onFailure('', script);
    } finally {
      this.isBusy = false;
    }
  }

  async #onFailure(text: string, script: Script): Promise<void> {
    this.hasFailed = true;
    if (this.stopsOnError && script.isInteractive !== true) this.isStopped = true;
    if (!this.#client.isOpen) await this.#onLost(text, script);
  }

  /** Ctrl-C also ends the program that writes to a pipe, so the end of the input must then not complete the COPY. */
  async *#copyData(reader: ScriptReader, isBinary: boolean): AsyncGenerator<Buffer> {
    for await (const bytes of reader.copyData(isBinary)) {
      if (this.isStopped) break;
      yield bytes;
    }
    if (this.isStopped) throw new ScriptError('the COPY was canceled');
  }

  async #onBackslash({ text, line }: ScriptItem, script: Script): Promise<'quit' | undefined> {
    const command = Buffer.from(text, 'latin1').toString().trim();
    const [name = '', variable, value = 'on'] = command.replace(/;$/, '').split(/\s+/);
    if (name === '\\q' || name === '\\quit') return 'quit';
    const describe = parseDescribe(command);
    if (describe !== undefined) {
      await this.#describe(describe, line, script);
      return undefined;
    }
    // pg_dump writes these to keep a dump from running programs or using files. No command of this shell does that.
    if (name === '\\restrict' || name === '\\unrestrict') return undefined;
    const isOn = switchValue(value);
    if (name === '\\set' && variable === 'ON_ERROR_STOP' && isOn !== undefined) {
      this.stopsOnError = isOn;
      return undefined;
    }
    const { file, isInteractive } = script;
    if (name === '\\?' && isInteractive === true) {
      process.stdout.write(`${PROMPT_HELP}\n`);
      return undefined;
    }
    const isOption = file === undefined && script.reader.lineNumber === 0;
    // The arguments of \connect may contain a password.
    const shown = /^\\c(?:onnect)?$/.test(name) ? name : command;
    const psql = this.#options.psql(
      isOption ? ['-c', shown] : file === undefined ? [] : ['-f', file],
    );
    const problem = `${name} is a command of psql that "quorate sql" does not have. Use psql for it:\n  ${psql}`;
    // The rest of a script may depend on the command, as it does on \connect or \if.
    if (isInteractive === true) process.stderr.write(`${printableLines(problem)}\n`);
    else this.#stop(placeOf(script, line), problem);
    return undefined;
  }

  #stop(place: string, problem: string): void {
    process.stderr.write(`${place || 'quorate: '}${printableLines(problem)}\n`);
    this.hasFailed = this.isStopped = true;
  }
}

/** Parses a boolean as psql does. Returns undefined for any other text. */
export function switchValue(text: string): boolean | undefined {
  if (/^'?(?:on|true|yes|1)'?$/i.test(text)) return true;
  return /^'?(?:off|false|no|0)'?$/i.test(text) ? false : undefined;
}

function placeOf({ file }: Script, line: number): string {
  return file === undefined
    ? ''
    : `quorate:${file === '-' ? '<stdin>' : printable(file)}:${line}: `;
}

function withEncodingHint(error: unknown, statement: Buffer): unknown {
  const fields = error as { code?: string; hint?: string };
  if (fields.code === '22021' && !isUtf8(statement)) {
    fields.hint ??=
      "The script is not in UTF-8. Convert it, or begin it with its encoding: SET client_encoding = 'WIN1252';";
  }
  return error;
}
