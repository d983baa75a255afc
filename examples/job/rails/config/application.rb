require "rails"
require "action_controller/railtie"
require "active_record/railtie"
require "rack/attack"

class Shop < Rails::Application
  config.load_defaults 6.1
  config.root = File.expand_path("..", __dir__)
  config.secret_key_base = "an-example-key"
  config.cache_classes = config.eager_load = true
  config.logger = Logger.new($stderr, level: :warn)
  config.active_record.dump_schema_after_migration = false
  # Rails itself has no database store for these, so sessions and the rate limit are in Redis.
  config.cache_store = :redis_cache_store, { url: ENV.fetch("REDIS_URL") }
  config.session_store :cache_store
end

Rack::Attack.throttle("coupons", limit: 60, period: 60) { |request| request.ip if request.post? }
