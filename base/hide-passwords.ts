/**
 * Keeps passwords out of SQL text that is shown, logged or stored. The text may have a syntax error, or build the
 * statement from nested strings, so its quoting cannot be trusted. A text that may contain a password is therefore cut
 * before its first string constant. This file has no imports, because the console's page uses it too.
 */

/** What takes the place of the hidden text. */
export const HIDDEN = '***';

/** A text may contain a password if it matches all patterns of one rule. Each pattern takes linear time. */
const RULES: readonly (readonly RegExp[])[] = [
  [/\bconnection\b/i, /\b(?:create|alter)\s+subscription\b/i],
  [/\bconnection\s*(?:(?:e|n|u&)?'|\$\w{0,64}\$|\/\*|--)/i, /\bsubscription\b/i],
  [/\bpassword\s*=/i, /\b(?:host|hostaddr|dbname)\s*=|\bconnection\s*['"]/i],
  [/\bpostgres(?:ql)?:\/\/[^\s:/@]{0,256}:[^\s@]{1,1024}@|[?&]password=/i],
  [/\bpassword\b/i, /\b(?:create|alter)\s+(?:role|user|group)\b/i],
  [/\bpassword\s+(?:(?:e|n|u&)?'|\$\w{0,64}\$)/i],
];

/** The start of a string constant or a comment, or a place at which an unquoted password can begin. */
const HIDDEN_FROM =
  /(?:\b(?:e|n|u&))?'|\$(?:[a-z_\x80-\uffff][\w\x80-\uffff]{0,63})?\$|\/\*|--|:\/\/|(?<=\b(?:password|connection)\b ?)(?! )/i;

export function mayContainPassword(sql: string): boolean {
  return RULES.some((patterns) => patterns.every((pattern) => pattern.test(sql)));
}

/** For example, `ALTER ROLE app PASSWORD 'x' LOGIN` becomes `ALTER ROLE app PASSWORD ***`. */
export function hidePasswords(sql: string): string {
  return mayContainPassword(sql)
    ? sql.slice(0, Math.max(0, sql.search(HIDDEN_FROM))) + HIDDEN
    : sql;
}
