/**
 * The guide's retry loop, as an application with a connection pool runs it. Each try has a new connection, so no node can
 * tell it from a first try.
 */
import type { Connection } from '../driver/database.ts';
import { sqlStateOf } from '../driver/database.ts';
import type { Pattern } from './pattern.ts';
import { USE_SCHEMA, queriesOf } from './pattern.ts';

const MAX_ATTEMPTS = 10;

/** Returns the pattern with an operation that fails only if the loop gives up. */
export function withRetryLoop(
  pattern: Pattern,
  connect: (client: number) => Promise<Connection>,
): Pattern {
  const operation: Pattern['operation'] = async (_, call) => {
    call.random.mark();
    for (let attempt = 1; ; attempt++) {
      const connection = await connect(call.client + attempt);
      try {
        await connection.sql(USE_SCHEMA);
        return await pattern.operation(queriesOf(connection.sql), call);
      } catch (error) {
        const isRetryable = ['40001', '40P01'].includes(sqlStateOf(error) ?? '');
        if (!isRetryable || attempt === MAX_ATTEMPTS) throw error;
        call.random.rewind();
      } finally {
        connection.close();
      }
    }
  };
  return { ...pattern, operation };
}
