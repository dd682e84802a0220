/**
 * Simulates a bug in a real node: `padStart` throws for two lengths that a bit string in a statement can have. For the
 * second length, the error is also thrown outside the statement, where nothing catches it.
 */
// oxlint-disable-next-line typescript/unbound-method -- it is called with `call`
const { padStart } = String.prototype;
const [CAUGHT_LENGTH, UNCAUGHT_LENGTH] = [771, 772];

// oxlint-disable-next-line no-extend-native -- that is the simulated bug
String.prototype.padStart = function (length, fill) {
  if (length !== CAUGHT_LENGTH && length !== UNCAUGHT_LENGTH)
    return padStart.call(this, length, fill);
  const error = new TypeError('simulated bug');
  if (length === UNCAUGHT_LENGTH) void Promise.reject(error);
  throw error;
};
