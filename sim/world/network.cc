#include "sim/world/network.h"

#include <algorithm>

namespace starling::sim {

namespace {
// Heap order that puts the earliest arrival on top. Equal arrivals keep the order of sending.
bool later(const Datagram& a, const Datagram& b) {
  return a.arrival != b.arrival ? a.arrival > b.arrival : a.order > b.order;
}
constexpr std::size_t spare_max = 4096;
}  // namespace

struct Network::Samples {
  bool lost, duplicated, reordered, corrupted;
  Duration latency, second_latency, held_back;
  std::uint64_t bits;
};

Network::Network(const Links& links, Random random, bool deliver_corrupted, Report& report,
                 std::size_t in_flight_max)
    : links_(links),
      random_(random),
      deliver_corrupted_(deliver_corrupted),
      report_(report),
      in_flight_max_(in_flight_max) {}

SendResult Network::send(Instant now, NodeId from, const Endpoint& to, Bytes bytes) {
  report_.add(Count::datagrams_sent);
  const std::optional<NodeId> target = links_.current_node_at(to);
  const NodeId receiver = target.value_or(from);
  // Sample everything first, in a fixed order, whether or not it is used.
  Samples samples{};
  samples.lost = random_.chance(conditions_.loss);
  samples.duplicated = random_.chance(conditions_.duplicate);
  samples.reordered = random_.chance(conditions_.reorder);
  samples.corrupted = random_.chance(conditions_.corrupt);
  samples.latency = links_.latency(from, receiver, random_);
  samples.second_latency = links_.latency(from, receiver, random_);
  samples.held_back = random_.between(Duration::zero(), conditions_.reorder_delay_max);
  samples.bits = random_.next();

  if (!target) return SendResult::misaddressed;
  if (links_.partitioned(from, receiver)) {
    report_.add(Count::partition_drops);
    return SendResult::blocked;
  }
  if (links_.blocked(from, receiver)) {
    report_.add(Count::one_way_drops);
    return SendResult::blocked;
  }
  if (links_.dark(receiver)) return SendResult::blocked;
  if (links_.action(from, receiver, LinkProtocol::udp) != LinkAction::pass) {
    report_.add(Count::rule_drops);
    return SendResult::blocked;
  }
  if (samples.lost) {
    report_.add(Count::datagrams_lost);
    return SendResult::lost;
  }
  const std::optional<Instant> departure = enqueue(now, from, receiver, bytes.size());
  if (!departure) return SendResult::overflow;
  if (samples.duplicated && put(*departure + samples.second_latency, from, receiver, bytes,
                                std::nullopt) == SendResult::sent) {
    report_.add(Count::datagrams_duplicated);
  }
  if (samples.reordered) report_.add(Count::datagrams_reordered);
  const Duration held_back = samples.reordered ? samples.held_back : Duration::zero();
  if (samples.corrupted && !bytes.empty()) {
    report_.add(Count::datagrams_corrupted);
    if (!deliver_corrupted_) return SendResult::lost;
  }
  const std::optional<std::uint64_t> bits =
      samples.corrupted ? std::optional(samples.bits) : std::nullopt;
  return put(*departure + samples.latency + held_back, from, receiver, bytes, bits);
}

std::optional<Instant> Network::enqueue(Instant now, NodeId from, NodeId to, std::size_t bytes) {
  constexpr std::size_t header_bytes = 28;
  for (Queue& queue : queues_) {
    if (!queue.link.carries(from, to)) continue;
    const auto time_for = [&](std::size_t size) {
      return Duration(std::chrono::seconds(size)) /
             static_cast<Duration::rep>(queue.link.bytes_per_second);
    };
    if (bytes + header_bytes > queue.link.mtu) return std::nullopt;
    Duration backlog{};
    if (const Duration period = queue.link.competitor_period; period > Duration::zero()) {
      const auto percent = 50 + now.time_since_epoch() % period * 51 / period;
      backlog = time_for(queue.link.queue_bytes) * percent / 100;
    }
    const Instant departure =
        std::max(now + backlog, queue.empty_at) + time_for(bytes + header_bytes);
    if (departure - now > time_for(queue.link.queue_bytes)) return std::nullopt;
    return queue.empty_at = departure;
  }
  return now;
}

SendResult Network::put(Instant arrival, NodeId from, NodeId to, Bytes bytes,
                        std::optional<std::uint64_t> flip_bits) {
  if (heap_.size() >= in_flight_max_) return SendResult::overflow;
  Datagram datagram{arrival, order_++, from, to, links_.endpoint(from), {}};
  if (!spare_.empty()) {
    datagram.bytes = std::move(spare_.back());
    spare_.pop_back();
  }
  datagram.bytes.assign(bytes.begin(), bytes.end());
  if (flip_bits) flip(datagram.bytes, *flip_bits);
  heap_.push_back(std::move(datagram));
  std::push_heap(heap_.begin(), heap_.end(), later);
  return SendResult::sent;
}

void Network::flip(MutableBytes bytes, std::uint64_t bits) {
  if (bytes.empty()) return;
  const std::size_t flips = 1 + bits % 3;
  for (std::size_t i = 0; i < flips; ++i) {
    bits = bits * 6364136223846793005ULL + 1442695040888963407ULL;
    const std::size_t bit = static_cast<std::size_t>((bits >> 20) % (bytes.size() * 8));
    bytes[bit / 8] ^= std::byte{1} << (bit % 8);
  }
}

Instant Network::next_due() const {
  return heap_.empty() ? Instant::max() : heap_.front().arrival;
}

std::optional<Datagram> Network::pop_due(Instant now) {
  while (!heap_.empty() && heap_.front().arrival <= now) {
    std::pop_heap(heap_.begin(), heap_.end(), later);
    Datagram datagram = std::move(heap_.back());
    heap_.pop_back();
    if (links_.open(datagram.from, datagram.to)) {
      report_.add(Count::datagrams_delivered);
      return datagram;
    }
    report_.add(Count::partition_drops);
    recycle(std::move(datagram.bytes));
  }
  return std::nullopt;
}

void Network::recycle(std::vector<std::byte>&& bytes) {
  if (spare_.size() < spare_max) spare_.push_back(std::move(bytes));
}

}  // namespace starling::sim
