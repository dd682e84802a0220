/**
 * A Vendure shop with the default search index and job queue, which both live in the database. The arguments are the
 * directory where Vendure is installed, the database URL and the HTTP port.
 */
import { createRequire } from 'node:module';
import process from 'node:process';

const [prefix, url, port] = process.argv.slice(2);
const vendure = createRequire(`${prefix}/`)('@vendure/core');

const app = await vendure.bootstrap({
  apiOptions: { hostname: '127.0.0.1', port: Number(port) },
  authOptions: { tokenMethod: 'bearer' },
  dbConnectionOptions: { type: 'postgres', url, synchronize: true },
  paymentOptions: { paymentMethodHandlers: [vendure.dummyPaymentHandler] },
  plugins: [vendure.DefaultJobQueuePlugin.init({}), vendure.DefaultSearchPlugin.init({})],
});
await app.get(vendure.JobQueueService).start();
