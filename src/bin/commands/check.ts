/**
 * `quorate check FILE`: checks whether a transaction history is strictly serializable. src/app/check/history.ts
 * describes the file format. The exit code is 0 if it is, 1 if it is not (the anomalies are printed), and 2 if the file
 * is missing or malformed.
 */
import fs from 'node:fs';
import process from 'node:process';
import readline from 'node:readline';
import { checkTransactions, explain } from '../../app/check/check-history.ts';
import { HistoryError, TransactionCollector, parseEvent } from '../../app/check/history.ts';
import { UsageError, unknownOption } from '../../app/flags/flag-parser.ts';

export async function runCheck(file: string): Promise<number> {
  try {
    const collector = new TransactionCollector();
    const lines = readline.createInterface({
      input: fs.createReadStream(file),
      crlfDelay: Infinity,
    });
    let lineNumber = 0;
    for await (const line of lines) {
      lineNumber++;
      if (line.trim() !== '') collector.add(parseEvent(line, lineNumber));
    }
    const verdict = checkTransactions(collector.transactions);
    process.stdout.write(explain(verdict));
    return verdict.isStrictlySerializable ? 0 : 1;
  } catch (error) {
    if (!(error instanceof HistoryError) && !isMissing(error)) throw error;
    if (isMissing(error) && file.startsWith('--'))
      throw new UsageError(unknownOption(file, []), 'quorate check', 2);
    process.stderr.write(`quorate: ${file}: ${error.message}\n`);
    return 2;
  }
}

function isMissing(error: unknown): error is Error {
  return error instanceof Error && 'code' in error && error.code === 'ENOENT';
}
