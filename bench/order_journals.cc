// Measures a sequencer's throughput and latency with a journal, against direct writes to the same
// disk or etcd cluster.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include "bench/order_bench.h"
#include "bench/order_exchange.h"
#include "io/clock.h"
#include "io/file.h"
#include "order/journals/etcd_store.h"
#include "order/journals/file_store.h"
#include "tests/order/journals/etcd_cluster.h"

namespace starling::bench {
namespace {

using io::MonotonicClock;
using order::Store;

constexpr std::size_t event_bytes = OrderExchange::event_bytes;
// In the latency measurement, each publisher sends about 100 events/s.
constexpr Duration pause_max = std::chrono::milliseconds(20);
constexpr std::size_t events_in_flight = 8;  // always enough to fill the next datagram

struct Written {
  std::uint64_t batches = 0, bytes = 0;
};

// Counts appended batches and bytes. Read the counts only after the store is destroyed.
class CountedStore final : public Store {
 public:
  CountedStore(std::unique_ptr<Store> store, Written& written)
      : store_(std::move(store)), written_(written) {}
  Opened open() override { return store_->open(); }
  Appended append(const order::Journal::Batch& batch) override {
    ++written_.batches;
    written_.bytes += batch.content->size();
    return store_->append(batch);
  }
  void keep() override { store_->keep(); }
  void interrupt() override { store_->interrupt(); }

 private:
  std::unique_ptr<Store> store_;
  Written& written_;
};

// A storage backend: how to open a journal on it, and how to write to it directly.
struct JournalBackend {
  std::string name;
  std::string one_write;
  std::function<std::unique_ptr<Store>()> open;
  std::function<void()> clean;  // removes what was written
  // Writes `bytes` repeatedly from one client. Returns the latency of each write in ms.
  std::function<std::vector<double>(std::size_t bytes, Duration time)> write;
  // Writes single events from `clients` concurrent clients. Empty if this baseline does not apply.
  std::function<std::vector<double>(std::size_t clients, Duration time)> write_at_once;
};

template <class Work>
std::vector<double> times_of(Duration time, Work work) {
  std::vector<double> ms;
  const Instant end = MonotonicClock::now() + time;
  for (Instant last = end - time; last < end;) {
    work(ms.size());
    const Instant now = MonotonicClock::now();
    ms.push_back(std::chrono::duration<double, std::milli>(now - last).count());
    last = now;
  }
  return ms;
}

std::vector<double> write_and_sync(const std::string& path, std::size_t bytes, Duration time) {
  const io::File file(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  CHECK(file.open());
  const std::string content(bytes, 'x');
  return times_of(time, [&](std::size_t) {
    const ssize_t written = write(file.descriptor(), content.data(), content.size());
    CHECK(written == static_cast<ssize_t>(content.size()));
    CHECK(fdatasync(file.descriptor()) == 0);
  });
}

std::vector<double> put_into_etcd(const std::vector<std::string>& servers, std::size_t client,
                                  std::size_t bytes, Duration time) {
  order::EtcdClient etcd(servers);
  const std::string value = order::to_base64(std::string(bytes, 'x'));
  const std::string prefix = "/bench/" + std::to_string(client) + "/";
  return times_of(time, [&](std::size_t i) {
    const std::string key = order::to_base64(prefix + std::to_string(i % 1'000));
    CHECK(etcd.call("/v3/kv/put", {{"key", key}, {"value", value}}).has_value());
  });
}

std::vector<double> put_at_once(const std::vector<std::string>& servers, std::size_t clients,
                                Duration time) {
  std::vector<std::vector<double>> each(clients);
  {
    std::vector<std::jthread> threads;
    for (std::size_t i = 0; i < clients; ++i) {
      threads.emplace_back([&, i] { each[i] = put_into_etcd(servers, i, event_bytes, time); });
    }
  }
  std::vector<double> all;
  for (const auto& ms : each) all.insert(all.end(), ms.begin(), ms.end());
  return all;
}

void compare(const JournalBackend& backend, const OrderBenchOptions& options) {
  const Duration time(static_cast<std::int64_t>(options.seconds * 1e9));
  RoundResults results;
  // all rounds pooled; one has too few for a p99
  std::map<std::string, std::vector<double>> all_ms;
  const auto add = [&](const std::string& name, const std::vector<double>& ms,
                       double events_each = 1) {
    results.add(name + ", rate", events_each * static_cast<double>(ms.size()) / options.seconds);
    results.add(name + ", p50", quantile(ms, 0.5));
    all_ms[name].insert(all_ms[name].end(), ms.begin(), ms.end());
  };
  const auto run = [&](const std::string& name, const OrderExchange::Load& load) {
    add(name, OrderExchange(backend.open(), load).run(time));
  };
  std::vector<std::function<void()>> measurements{
      [&] { add("alone", backend.write(event_bytes, time)); }, [&] { run("one", {}); },
      [&] { run("many", {.publishers = options.publishers, .pause_max = pause_max}); },
      [&] {
        Written written;
        std::uint64_t sequenced = 0;
        {
          OrderExchange exchange(
              std::make_unique<CountedStore>(backend.open(), written),
              {.publishers = options.publishers, .events_each = events_in_flight});
          add("full", exchange.run(time));
          sequenced = exchange.sequenced();
        }
        backend.clean();
        const double batch = static_cast<double>(sequenced) / static_cast<double>(written.batches);
        results.add("batch", batch);
        add("batches", backend.write(written.bytes / written.batches, time), batch);
      }};
  if (backend.write_at_once) {
    measurements.push_back(
        [&] { add("at once", backend.write_at_once(options.publishers, time)); });
  }
  // Shuffle the order in each round, because the disk may still be busy with the previous
  // measurement.
  std::minstd_rand rng;
  for (int round = 0; round < options.rounds; ++round) {
    std::ranges::shuffle(measurements, rng);
    for (const auto& measure : measurements) {
      measure();
      backend.clean();
    }
  }

  const std::string count_text = std::to_string(options.publishers);
  std::printf("\n%s: events of %zu bytes, medians of %d rounds\n", backend.name.c_str(),
              event_bytes, options.rounds);
  std::printf("  %-46s %9s %8s %8s\n", "", "events/s", "p50 ms", "p99 ms");
  const auto line = [&](const std::string& text, const std::string& name) {
    std::printf("  %-46s %9.0f %8.2f %8.2f\n", text.c_str(), results.median(name + ", rate"),
                results.median(name + ", p50"), quantile(all_ms.at(name), 0.99));
  };
  line(backend.one_write + " per event", "alone");
  if (backend.write_at_once)
    line(backend.one_write + " per event, " + count_text + " clients", "at once");
  char batches[64];
  std::snprintf(batches, sizeof batches, "%s per %.0f events", backend.one_write.c_str(),
                results.median("batch"));
  line(batches, "batches");
  line("sequenced, 1 publisher, serial", "one");
  line("sequenced, " + count_text + " publishers, paced", "many");
  line("sequenced, " + count_text + " publishers, saturated", "full");

  std::printf("  saturated throughput vs. one write per event: %.1f times",
              results.ratio("full, rate", "alone, rate"));
  if (backend.write_at_once) {
    std::printf("; vs. %s clients: %.1f times", count_text.c_str(),
                results.ratio("full, rate", "at once, rate"));
  }
  std::printf("; vs. equal batches: %.2f times\n", results.ratio("full, rate", "batches, rate"));
  const auto latency = [&](const std::string& publishers, const std::string& name) {
    std::printf("  latency of %s vs. %s: p50 %.2f times, p99 %.2f times\n", publishers.c_str(),
                backend.one_write.c_str(), results.ratio(name + ", p50", "alone, p50"),
                quantile(all_ms.at(name), 0.99) / quantile(all_ms.at("alone"), 0.99));
  };
  latency("1 publisher", "one");
  latency(count_text + " publishers", "many");
}

}  // namespace

void bench_file_journal(const OrderBenchOptions& options) {
  const test::TemporaryDirectory directory;
  const std::string journal = directory.path("journal"), plain = directory.path("plain");
  compare({.name = "file journal",
           .one_write = "write and fdatasync",
           .open =
               [&] {
                 return std::make_unique<order::FileStore>(
                     order::FileStore::Options{.directory = journal, .writer = "s"});
               },
           .clean =
               [&] {
                 std::filesystem::remove_all(journal);
                 std::filesystem::remove(plain);
               },
           .write = [&](std::size_t bytes,
                        Duration time) { return write_and_sync(plain, bytes, time); },
           .write_at_once = {}},
          options);
}

void bench_etcd_journal(const OrderBenchOptions& options) {
  if (!test::EtcdCluster::installed()) {
    std::printf("\netcd journal: skipped, etcd is not installed (package etcd-server)\n");
    return;
  }
  const test::EtcdCluster cluster;
  const auto leader = cluster.leader();
  CHECK(leader.has_value());
  // All clients connect to the leader, which is the fastest server.
  std::vector<std::string> servers = cluster.urls();
  std::swap(servers.front(), servers[*leader]);
  std::uint64_t groups = 0;
  compare({.name = "etcd journal, three servers",
           .one_write = "put",
           .open =
               [&] {
                 ++groups;
                 return std::make_unique<order::EtcdStore>(
                     order::EtcdStore::Options{.servers = servers,
                                               .group = std::to_string(groups),
                                               .writer = "s",
                                               .nonce = groups});
               },
           .clean = [] {},  // etcd drops old batches by itself
           .write = [&](std::size_t bytes,
                        Duration time) { return put_into_etcd(servers, 0, bytes, time); },
           .write_at_once = [&](std::size_t clients,
                                Duration time) { return put_at_once(servers, clients, time); }},
          options);
}

}  // namespace starling::bench
