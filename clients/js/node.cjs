// What require() gets in place of node.js.
try {
  module.exports = require('./node.js');
} catch {
  module.exports = require('./commonjs.cjs')(module, './node.js');
}
