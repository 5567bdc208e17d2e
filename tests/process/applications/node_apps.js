/* node_apps.js ROUTE NAME...: BullMQ, redlock, a stream group and counters. See trial.py.
 * Every worker, consumer and contender has its own client. On the route "spread", these go to different nodes. */
const fs = require('fs');
const { setTimeout: sleep } = require('timers/promises');
const { Queue, Worker } = require('bullmq');
const Redis = require('ioredis');
const Redlock = require('redlock');

const { HISTORY, STOP, SLOW, PASSWORD: password } = process.env;
const ROUTES = JSON.parse(process.env.ROUTES);
const INTERVAL_MS = Number(process.env.INTERVAL_MS), STALLED_MS = Number(process.env.STALLED_MS);
const RETRY_MS = 100, LEASE_MS = 2000, HOLDS_PER_CLIENT = 10, DELAY_MS = 1000;
const historyFile = fs.openSync(HISTORY, 'a');
const now = () => Number(process.hrtime.bigint()) / 1e9;

class Application {
	constructor(name, route) {
		this.name = `${name}/${route}`;
		this.route = route;
		this.key = `{app}${name}-${route}`;
		this.complain = (error) => this.record('error', String(error.message).split('\n')[0].slice(0, 120));
	}

	record(...words) {
		fs.writeSync(historyFile, `${this.name} ${words.join(' ')}\n`);
	}

	/* A client that may not resend reports every failed attempt. The cluster client always resends. */
	connect(index, mayResend = true) {
		const nodes = ROUTES[this.route].map(([host, port]) => ({ host, port }));
		const retry = () => RETRY_MS;
		const options = { password, retryStrategy: retry, maxRetriesPerRequest: mayResend ? null : 0,
			reconnectOnError: (error) => error.message.includes('READONLY') && (mayResend ? 2 : 1) };
		const client = this.route === 'cluster'
			? new Redis.Cluster(nodes, { redisOptions: { password }, maxRedirections: 1000, slotsRefreshTimeout: 10000 })
			: new Redis(this.route === 'sentinel'
				? { ...options, sentinels: nodes, name: 'bulkhead', sentinelPassword: password, sentinelRetryStrategy: retry }
				: { ...options, ...nodes[index % nodes.length] });
		return client.on('error', this.complain);
	}

	async persist(attempt) {
		for (;;) {
			try {
				return await attempt();
			} catch (error) {
				this.complain(error);
				await sleep(RETRY_MS);
			}
		}
	}

	async produce(enqueue, backlog) {
		for (let job = 1; !fs.existsSync(STOP); job++) {
			await this.persist(() => (this.record('sent', job), enqueue(job)));
			this.record('accepted', job);
			await sleep(INTERVAL_MS);
		}
		while (await this.persist(backlog) > 0)
			await sleep(RETRY_MS);
		this.record('drained');
	}

	async run(job) {
		if (fs.existsSync(SLOW))
			await sleep(Number(process.env.SLOW_JOB_MS));
		this.record('run', job);
	}

	async count(client) {
		for (;;) {
			this.record('counted', await this.persist(() => client.incr(this.key)));
			await sleep(INTERVAL_MS);
		}
	}
}

async function bullmq(app, delay = 0) {
	const options = { prefix: '{app}' }, name = app.name.replace('/', '-');
	const queue = new Queue(name, { ...options, connection: app.connect(2, false) }).on('error', app.complain);
	for (const index of [0, 1])
		new Worker(name, (job) => app.run(job.data.job), { ...options, connection: app.connect(index),
			lockDuration: STALLED_MS, stalledInterval: STALLED_MS / 2, runRetryDelay: RETRY_MS }).on('error', app.complain);
	await app.produce((job) => queue.add('job', { job }, { delay, removeOnComplete: true }),
		() => queue.getJobCountByTypes('delayed', 'waiting', 'active'));
}

/* A consumer asks for its pending entries first, in case a reply was lost. */
async function consume(app, index) {
	const client = app.connect(index);
	const read = (from) => client.xreadgroup('GROUP', 'workers', index, 'COUNT', 1, 'BLOCK', 500, 'STREAMS', app.key, from);
	for (;;) {
		for (const from of ['0', '>']) {
			for (const [id, fields] of (await app.persist(() => read(from)))?.[0][1] ?? []) {
				await app.run(fields[1]);
				await app.persist(() => client.xack(app.key, 'workers', id));
			}
		}
	}
}

async function stream(app) {
	const client = app.connect(2, false);
	await app.persist(() => client.xgroup('CREATE', app.key, 'workers', '0', 'MKSTREAM').catch((error) => {
		if (!error.message.startsWith('BUSYGROUP'))
			throw error;
	}));
	await Promise.all([consume(app, 0), consume(app, 1), app.produce((job) => client.xadd(app.key, '*', 'job', job),
		async () => (await client.xpending(app.key, 'workers'))[0])]);
}

/* Returns after that many holds. The lease counts from before the request. */
async function contend(app, index, holds) {
	const client = app.connect(index);
	const locks = new Redlock([client], { retryCount: 0 }).on('clientError', app.complain);
	while (holds > 0) {
		const expiry = now() + 0.99 * LEASE_MS / 1000;
		const lock = await locks.lock(app.key, LEASE_MS).catch(() => null);
		const granted = now();
		await sleep(INTERVAL_MS);
		if (lock) {
			app.record('held', granted, Math.min(now(), expiry));
			await lock.unlock().catch(app.complain);
			await sleep(INTERVAL_MS);
			holds--;
		}
	}
	client.disconnect();
}

/* One contender keeps its client, and the other starts new ones, which may have a newer view of the cluster. */
async function redlock(app) {
	contend(app, 0, Infinity);
	for (;;)
		await contend(app, 1, HOLDS_PER_CLIENT);
}

async function nodeRedis(app) {
	const sentinel = require('@redis/client').createSentinel({ name: 'bulkhead',
		sentinelRootNodes: ROUTES.sentinel.map(([host, port]) => ({ host, port })),
		nodeClientOptions: { password }, sentinelClientOptions: { password } }).on('error', app.complain);
	await sentinel.connect();
	await app.count(sentinel);
}

const [route, ...names] = process.argv.slice(2);
const programs = { bullmq, stream, redlock, ioredis: (app) => app.count(app.connect(0)), 'node-redis': nodeRedis,
	delayed: (app) => bullmq(app, DELAY_MS) };
for (const name of names)
	programs[name](new Application(name, route));
