// Runs the probe in plain Node.js.
import * as testing from 'quorate/testing';
import probe from './probe.cjs';

await probe(testing);
