// report.js IN OUT copies a file, and adds what Node.js finds out about its container.
const fs = require('node:fs');
const os = require('node:os');

const [input, output] = process.argv.slice(2);
const watcher = fs.watch('/tmp', (_, name) => {
  watcher.close();
  const found = [Object.keys(os.networkInterfaces()), os.userInfo().username, os.cpus().length, name];
  fs.writeFileSync(output, fs.readFileSync(input) + found.join('\n'));
});
fs.writeFileSync('/tmp/new', '');
