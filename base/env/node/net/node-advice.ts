/**
 * Removes the advice that Node.js appends to certificate errors, such as `; if the root CA is
 * installed locally, try running Node.js with --use-system-ca`. Quorate names its trusted authorities in its own
 * options, and the reader is often a SQL client, which does not start the server.
 */
export function withoutNodeAdvice(message: string): string {
  return message.replace(/; [^;]*running Node\.js.*$/s, '');
}
