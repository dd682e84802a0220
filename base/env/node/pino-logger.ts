/**
 * Structured logging to a file with pino. Each line is written to the kernel synchronously, so none is lost when the
 * process exits, but the file is never synced. A line that cannot be written, for example on a full disk, is dropped
 * and counted: a failing log must not keep the node from serving or from exiting. The next successful write first
 * reports how many lines are missing.
 */
import fs from 'node:fs';
import pino from 'pino';
import type { Counters } from '../../counters.ts';
import type { LogFields, Logger } from '../env.ts';

export function pinoLogger(file: string, fields: LogFields, counters: Counters): Logger {
  return wrap(pino({ base: { ...fields }, level: 'info' }, new LogFile(file, fields, counters)));
}

function wrap(base: pino.Logger): Logger {
  return {
    debug: (fields, event) => base.debug(fields, event),
    info: (fields, event) => base.info(fields, event),
    warn: (fields, event) => base.warn(fields, event),
    error: (fields, event) => base.error(fields, event),
    child: (fields) => wrap(base.child(fields)),
  };
}

class LogFile {
  readonly #file: string;
  readonly #fields: LogFields;
  readonly #counters: Counters;
  /** Undefined until the file has been opened successfully. */
  #fd: number | undefined;
  /** Lines dropped since the last one that was written. */
  #missingCount = 0;
  /** True if the last line was written only partly, so the next write must start with a newline. */
  #isLineOpen = false;

  constructor(file: string, fields: LogFields, counters: Counters) {
    this.#file = file;
    this.#fields = fields;
    this.#counters = counters;
  }

  write(line: string): void {
    const bytes = Buffer.from(this.#isLineOpen ? `\n${this.#gap()}${line}` : this.#gap() + line);
    let written = 0;
    try {
      this.#fd ??= fs.openSync(this.#file, 'a');
      while (written < bytes.length) written += fs.writeSync(this.#fd, bytes, written);
      this.#isLineOpen = false;
      this.#missingCount = 0;
    } catch {
      this.#isLineOpen ||= written > 0;
      this.#missingCount++;
      this.#counters.logLinesDropped++;
    }
  }

  /** Returns a log line that reports the dropped lines, or an empty string if there are none. */
  #gap(): string {
    if (this.#missingCount === 0) return '';
    const msg = 'log: lines are missing here because they could not be written';
    const line = { level: 40, time: Date.now(), ...this.#fields, count: this.#missingCount, msg };
    return `${JSON.stringify(line)}\n`;
  }
}
