# Loaded by `sidekiq -r`, with the route as the name of its queue: the job, its producer and a counter. See trial.py.
require 'json'

# Sidekiq 6 (Debian 12) comes with the gem redis, and Sidekiq 7 (Debian 13) with redis-client instead.
HAS_REDIS_CLIENT = Sidekiq::VERSION.to_i >= 7
CLIENT_ERROR = HAS_REDIS_CLIENT ? RedisClient::Error : Redis::BaseError
ROUTE = (HAS_REDIS_CLIENT ? Sidekiq.default_configuration.queues : Sidekiq.options[:queues]).first
INTERVAL = Integer(ENV['INTERVAL_MS']) / 1000.0
HISTORY = File.open(ENV['HISTORY'], 'a')

def record(application, *words)
  HISTORY.syswrite("#{application}/#{ROUTE} #{words.join(' ')}\n")
end

def persist(application)
  yield
rescue CLIENT_ERROR, SystemCallError => e
  record(application, 'error', e.message[0, 120])
  sleep 0.1
  retry
end

def redis_options
  password = ENV['PASSWORD']
  nodes = JSON.parse(ENV['ROUTES'])[ROUTE].map { |host, port| { host: host, port: port, password: password } }
  return { url: "redis://#{nodes[0][:host]}:#{nodes[0][:port]}", password: password } unless ROUTE == 'sentinel'

  { url: 'redis://bulkhead', sentinels: nodes, role: :master, password: password, sentinel_password: password }
end

def connect(options)
  HAS_REDIS_CLIENT ? Sidekiq::RedisClientAdapter.new(options).new_client : Redis.new(options)
end

class Job
  include Sidekiq::Worker

  def perform(job)
    sleep Integer(ENV['SLOW_JOB_MS']) / 1000.0 if File.exist?(ENV['SLOW'])
    record('sidekiq', 'run', job)
  end
end

# Its client does not resend, so that every attempt is recorded.
def produce
  pool = ConnectionPool.new(size: 1) { connect(redis_options.merge(reconnect_attempts: 0)) }
  client = HAS_REDIS_CLIENT ? Sidekiq::Client.new(pool: pool) : Sidekiq::Client.new(pool)
  (1..).each do |job|
    break if File.exist?(ENV['STOP'])

    persist('sidekiq') do
      record('sidekiq', 'sent', job)
      client.push('class' => Job, 'queue' => ROUTE, 'args' => [job])
    end
    record('sidekiq', 'accepted', job)
    sleep INTERVAL
  end
  sleep 0.1 until persist('sidekiq') { pool.with { |redis| redis.llen("queue:#{ROUTE}") } }.zero?
  record('sidekiq', 'drained')
end

def count
  redis = connect(redis_options)
  loop do
    record('redis-rb', 'counted', persist('redis-rb') { redis.incr("redis-rb-#{ROUTE}") })
    sleep INTERVAL
  end
end

# An exception in it ends the program. Sidekiq's threads keep their default: in version 7, the scheduler, which these jobs
# do not need, can die while the store is down.
def start_thread
  Thread.new do
    Thread.current.abort_on_exception = true
    yield
  end
end

unless HAS_REDIS_CLIENT
  Redis.silence_deprecations = true
  Redis.sadd_returns_boolean = false
end
Sidekiq.logger.level = Logger::WARN
Sidekiq.configure_server do |config|
  config.redis = redis_options
  config.on(:startup) do
    start_thread { produce }
    start_thread { count }
  end
end
