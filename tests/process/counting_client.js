/* counting_client.js PORTS KEYS: counting_client.py with ioredis' cluster client, which sends a round's commands at once. */
const { createRequire } = require('module');
const readline = require('readline');
const { setTimeout: sleep } = require('timers/promises');
const Redis = createRequire(process.env.NODE_MODULES)('ioredis');

const [ports, keys] = process.argv.slice(2).map((list) => list.split(','));
const cluster = new Redis.Cluster(ports.map((port) => ({ host: '127.0.0.1', port: Number(port) })), { slotsRefreshTimeout: 60000 });
const requests = [], errors = [];
cluster.on('error', () => {});
readline.createInterface({ input: process.stdin }).on('line', (line) => requests.push(line)).on('close', () => process.exit(0));

async function increment(key) {
	for (;;) {
		try {
			return await cluster.incr(key);
		} catch (error) {
			errors.push([key, String(error)]);
			await sleep(50);
		}
	}
}

async function sumOfSizes() {
	await new Promise((resolve) => cluster.refreshSlotsCache(resolve));
	const sizes = await Promise.all(cluster.nodes('master').map((node) => node.dbsize()));
	return sizes.reduce((a, b) => a + b);
}

async function main() {
	for (let rounds = 1; ; rounds++) {
		const request = requests.shift();
		await Promise.all(keys.map(increment));
		if (request)
			console.log(JSON.stringify({ rounds, errors }));
		for (let next = request === 'pause' ? undefined : 'resume'; next !== 'resume'; next = requests.shift()) {
			if (next === 'dbsize')
				console.log(await sumOfSizes());
			await sleep(10);
		}
		await sleep(Number(process.env.REST_MS));
	}
}

main();
