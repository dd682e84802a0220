/** The input of the interactive shell: prompts, line editing and Ctrl-C. */
import process from 'node:process';
import readline from 'node:readline';
import type { WireClient } from '../../../app/client/wire-client.ts';
import { printable } from '../../../app/terminal/printable.ts';
import type { ScriptRunner } from './script-runner.ts';

const HISTORY_LINES = 1000;
const TRANSACTION_MARKS: Readonly<Record<string, string>> = { T: '*', E: '!' };

/** Prompts whenever the next line is wanted. Ctrl-C cancels the running statement, or discards the unfinished one. */
export async function* terminalLines(
  client: WireClient,
  runner: ScriptRunner,
): AsyncGenerator<Buffer> {
  const { stdin: input, stderr: output } = process;
  const lines = readline.createInterface({ input, output, historySize: HISTORY_LINES });
  let isOpen = true;
  const prompt = (): void => {
    const state = runner.splitter.pendingBytes === 0 ? '=' : '-';
    const mark = TRANSACTION_MARKS[client.transactionStatus] ?? '';
    lines.setPrompt(
      runner.isBusy ? '>> ' : `${printable(client.options.database)}${state}${mark}> `,
    );
    if (isOpen) lines.prompt();
  };
  lines.on('close', () => (isOpen = false));
  lines.on('SIGINT', () => {
    if (runner.isBusy) {
      client.cancel().catch(() => client.destroy());
      return;
    }
    runner.splitter.finish();
    lines.write(null, { ctrl: true, name: 'e' });
    lines.write(null, { ctrl: true, name: 'u' });
    output.write('^C\n');
    prompt();
  });
  try {
    prompt();
    for await (const line of lines) {
      yield Buffer.from(`${line}\n`);
      prompt();
    }
    output.write('\n');
  } finally {
    lines.close();
  }
}
