/** A Unix datagram socket that receives notifications as systemd does. Node.js has none, so Python provides it. */
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';

export const HAS_SYSTEMD_NOTIFY = ['systemd-notify', 'python3'].every(
  (program) => spawnSync(program, ['--version']).status === 0,
);

/** Prints each message, and exits when its standard input closes. */
const RECEIVER = `
import select, socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print('BOUND', flush=True)
while sys.stdin not in select.select([s, sys.stdin], [], [])[0]:
    print(s.recv(65536).decode(), flush=True)
`;

export class NotifySocket {
  readonly #child: ChildProcessWithoutNullStreams;
  #output = '';

  static async open(path: string): Promise<NotifySocket> {
    const socket = new NotifySocket(path);
    await socket.received('BOUND');
    return socket;
  }

  private constructor(path: string) {
    this.#child = spawn('python3', ['-c', RECEIVER, path]);
    this.#child.stdout.on('data', (chunk: Buffer) => (this.#output += chunk.toString()));
  }

  /** Resolves once a message has contained the assignment. */
  async received(assignment: string): Promise<void> {
    while (!this.#output.split('\n').includes(assignment)) await once(this.#child.stdout, 'data');
  }

  close(): void {
    this.#child.stdin.end();
  }
}
