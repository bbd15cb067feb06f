#include "node/fleet/name_conflicts.h"

#include "node/member/base/address_text.h"

namespace starling::fleet {

NameConflicts::NameConflicts(Topology& topology, Channels& channels)
    : topology_(topology),
      channels_(channels),
      quit_(channels.context(),
            [this] { channels_.context().host.on_name_lost(topology_.cell().name()); }),
      conflicts_(channels, options_for(ChannelKind::name_conflict)),
      ages_(channels, options_for(ChannelKind::name_age)) {}

CallServer::Options NameConflicts::options_for(ChannelKind kind) {
  const auto serve = [this, kind](Bytes message, const std::shared_ptr<Reply>& reply) {
    const auto conflict = read_message<NameConflict>(message);
    if (!conflict || conflict->name != topology_.cell().name() ||
        conflict->rival_cell == topology_.options().cell)
      return reply->finish("no conflict");
    if (kind == ChannelKind::name_conflict) return ask_rival(*conflict, *reply);
    reply->send(encode_fields(age().count()));
    reply->finish();
  };
  return {.kind = kind, .calls_max = 64, .handler = serve};
}

void NameConflicts::ask_rival(const NameConflict& conflict, Reply& reply) {
  const auto decide = [this, conflict, &reply](Bytes response) {
    const bool yields = age().count() < read_message<std::int64_t>(response).value_or(0);
    if (yields) reply.send({});
    if (quits_) return;
    quits_ = yields && age() < newcomer_time && topology_.cell().conflicts().enabled();
    if (quits_) quit_.after(std::chrono::seconds(1));  // the rival's call needs a response first
    channels_.context()
        .log.refused("name conflict")
        .err(
            "fleet: Node name conflicts with a member of another cell: name={} cell={} address={}; "
            "{}rename {} member, which is newer",
            conflict.name, conflict.rival_cell, member::format_endpoint(conflict.rival),
            quits_ ? "quitting; " : "", yields ? "this" : "that");
  };
  const FleetOptions& own = topology_.options();
  reply.state = std::make_shared<Call>(
      channels_,
      Call::Options{.kind = ChannelKind::name_age,
                    .servers = {conflict.rival},
                    .request = encode_fields(NameConflict{conflict.name, own.cell, own.advertise}),
                    .response_bytes_max = 16,
                    .on_response = decide,
                    .on_end = [&reply](std::string_view error) { reply.finish(error); }});
}

}  // namespace starling::fleet
