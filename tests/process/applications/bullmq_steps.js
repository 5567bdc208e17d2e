/* Runs steps on a BullMQ queue, and prints what each job that it has finished carried.
 * Usage: bullmq_steps.js PORT STEP...
 *   add:NAME   adds a job with a number; put:NAME, with its name as the id
 *   finish:N   finishes up to N jobs; take:N leaves them active
 */
const { Queue, Worker } = require('bullmq');

async function main(port, ...steps) {
	const connection = { host: '127.0.0.1', port: Number(port) };
	const queue = new Queue('q', { connection }), worker = new Worker('q', null, { connection, skipStalledCheck: true });
	const finished = [];
	for (const [step, argument] of steps.map((text) => text.split(':'))) {
		if (step === 'add' || step === 'put') {
			await queue.add('job', { name: argument }, { removeOnComplete: true, jobId: step === 'put' ? argument : undefined });
			continue;
		}
		for (let job, left = Number(argument); left > 0 && (job = await worker.getNextJob('token', { block: false })); left--) {
			if (step === 'finish') {
				finished.push(job.data.name ?? null);
				await job.moveToCompleted(0, 'token', false);
			}
		}
	}
	console.log(JSON.stringify({ finished, counts: await queue.getJobCounts('waiting', 'active') }));
	process.exit(0);
}

main(...process.argv.slice(2));
