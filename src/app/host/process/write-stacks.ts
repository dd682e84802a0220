/**
 * Node.js reads the stack of every failed write to a socket, although a node only closes that connection. The first
 * stack that is mapped to the sources blocks the event loop while the source maps are parsed, and keeps them in memory.
 */
export function omitStacksOfWrites(): void {
  const mappedStack = Error.prepareStackTrace.bind(Error);
  Error.prepareStackTrace = (error, frames): unknown =>
    (error as NodeJS.ErrnoException).syscall === 'write'
      ? String(error)
      : mappedStack(error, frames);
}
