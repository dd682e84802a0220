// Runs the probe in plain Node.js or Deno.
import * as testing from 'quorate/testing';
import probe from './probe.cjs';

await probe(testing);
