/** Tests whether this machine can listen on an address by binding to it. */
import net from 'node:net';
import { ConfigError } from '../../node/config.ts';

interface PortProblem {
  readonly text: string;
  /** True if another socket is already listening on the port. */
  readonly isTaken: boolean;
}

export function portProblem(host: string, port: number): Promise<PortProblem | undefined> {
  return new Promise((resolve) => {
    const server = net.createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      const isTaken = error.code === 'EADDRINUSE';
      const why = isTaken ? 'is taken' : `cannot be used (${error.code ?? ''})`;
      resolve({ text: `port ${port} on ${host} ${why}`, isTaken });
    });
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}

export async function checkPort(host: string, port: number): Promise<void> {
  const problem = await portProblem(host, port);
  if (problem !== undefined) throw new ConfigError(problem.text);
}
