#include "node/fleet/roll_call.h"

#include <algorithm>

namespace starling::fleet {

RollCalls::RollCalls(Topology& topology) : topology_(topology), rng_(topology.options().seed + 2) {
  auto& direct = topology.cell().direct();
  direct.read({DirectMessageKind::roll_call}, [this, &direct](const ReplyTo& from, Bytes message) {
    const auto ping = read_message<RollCallPing>(message);
    const auto names = [&](std::string_view cell) {
      return ping->cell == to_number(hash_name(cell));
    };
    const std::string& cell = topology_.options().cell;
    const auto was_in = [&](const std::string& each) { return names(RollCall::ever_in(each)); };
    if (ping &&
        (names(cell) || names("") || was_in(cell) ||
         std::ranges::any_of(topology_.former_cells(), was_in) ||
         (topology_.has_backbone_table() && names(RollCall::bridges_of(cell))) ||
         (topology_.options().sequencer && names(RollCall::sequencer(topology_.cell().name())))))
      direct.reply(from, as_bytes(encode_fields(RollCallAck{ping->id, ping->index, ping->cell})));
  });
  direct.read({DirectMessageKind::roll_call_ack}, [this](const ReplyTo&, Bytes message) {
    const auto ack = read_message<RollCallAck>(message);
    if (ack && open_.contains(ack->id)) open_.at(ack->id)->on_ack(ack->index);
  });
}

RollCalls::~RollCalls() {
  topology_.cell().direct().read({DirectMessageKind::roll_call, DirectMessageKind::roll_call_ack},
                                 {});
}

RollCall::RollCall(RollCalls& calls, Options options)
    : calls_(calls),
      options_(std::move(options)),
      id_(calls.rng_.next()),
      timer_(calls.topology_.cell().context(), [this] { next_round(); }) {
  std::vector<Endpoint>& agents = options_.agents;
  calls_.rng_.shuffle(std::span(agents).subspan(options_.preferred));
  agents.resize(std::min<std::size_t>(agents.size(), options_.called_max));
  agents.shrink_to_fit();
  calls_.open_[id_] = this;
  timer_.after({});
}

Duration RollCall::interval_for(std::string_view tags) {
  const auto time = detect_time_from(find_tag(tags, detect_tag).value_or(""));
  return time && time->is_enforced() ? std::clamp(time->within / 10, fast_interval, slow_interval)
                                     : slow_interval;
}

void RollCall::on_ack(std::size_t index) {
  if (index >= options_.agents.size() || std::ranges::count(present_, options_.agents[index]) > 0)
    return;
  present_.push_back(options_.agents[index]);
  if (present_.size() >= options_.enough) timer_.after({});
}

void RollCall::next_round() {
  const std::vector<Endpoint>& agents = options_.agents;
  if (present_.size() >= options_.enough || agents.empty() || round_ == rounds) {
    calls_.open_.erase(id_);
    return std::exchange(options_.done, {})(std::exchange(present_, {}));
  }
  timer_.after(options_.interval);
  const std::size_t pings = std::min<std::size_t>(
      {(2 * options_.enough - 1) << round_, (round_ + 1) * agents.size(), options_.called_max});
  if (++round_ == rounds) return;
  for (std::size_t i = 0; i < pings; ++i) {
    const auto index = static_cast<std::uint16_t>(pings_++ % agents.size());
    if (std::ranges::count(present_, agents[index]) > 0) continue;
    calls_.topology_.cell().direct().reply(
        {.at = agents[index], .fleet = true},
        as_bytes(encode_fields(RollCallPing{id_, index, to_number(hash_name(options_.cell))})));
  }
}

}  // namespace starling::fleet
