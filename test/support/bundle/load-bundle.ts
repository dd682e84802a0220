/** Loads the bundle of `build-bundle.ts`, which defines `globalThis.productModules`. Node.js evaluates it only once. */
import process from 'node:process';

const file = process.env['PRODUCT_BUNDLE'];
if (file !== undefined) await import(/* @vite-ignore */ file);
