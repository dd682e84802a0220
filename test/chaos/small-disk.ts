/**
 * A size-limited disk for testing a full disk. It is a tmpfs in its own mount namespace, which needs no privileges if
 * the kernel allows user namespaces. A child process keeps the namespace alive and exits with this process.
 */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';

const FILL_BYTES = 1 << 20;

export class SmallDisk {
  readonly #holder: ChildProcess;
  readonly #dir: string;

  /** Mounts the disk at `dir`. Returns undefined if this machine does not allow it. */
  static async mount(dir: string, bytes: number): Promise<SmallDisk | undefined> {
    const script = `mount -t tmpfs -o size=${bytes} none "$0" && echo mounted && exec cat`;
    const holder = spawn('unshare', ['-U', '-r', '-m', 'sh', '-c', script, dir], {
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    const isMounted = await new Promise<boolean>((resolve) => {
      holder.once('error', () => resolve(false));
      holder.once('exit', () => resolve(false));
      holder.stdout.once('data', () => resolve(true));
    });
    return isMounted ? new SmallDisk(holder, dir) : undefined;
  }

  private constructor(holder: ChildProcess, dir: string) {
    this.#holder = holder;
    this.#dir = dir;
  }

  /** A command prefix that runs a program in the disk's mount namespace. */
  get prefix(): readonly string[] {
    return ['nsenter', '-t', String(this.#holder.pid), '-U', '-m', '--preserve-credentials'];
  }

  /** It must not block the event loop, because this process relays the traffic between nodes. */
  async fill(): Promise<void> {
    const file = await fs.promises.open(this.#fillerPath(), 'a');
    for (let bytes = FILL_BYTES; bytes >= 1;) {
      try {
        await file.write(Buffer.alloc(bytes));
      } catch {
        bytes = Math.floor(bytes / 16);
      }
    }
    await file.close();
  }

  free(): void {
    fs.rmSync(this.#fillerPath(), { force: true });
  }

  close(): void {
    this.#holder.kill('SIGKILL');
  }

  /** Translates a path inside the namespace to one that this process can open. */
  pathOf(inside: string): string {
    return path.join(`/proc/${this.#holder.pid}/root`, inside);
  }

  #fillerPath(): string {
    return path.join(this.pathOf(this.#dir), 'filler');
  }
}
