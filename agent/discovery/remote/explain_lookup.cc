#include "agent/discovery/remote/explain_lookup.h"

#include <fmt/format.h>

#include "agent/api/rpc/explain_messages.h"

namespace starling::agent {
namespace {

fleet::CallServer::Options explain_server(fleet::ChannelKind kind, std::function<bool()> available,
                                          const ExplainLookup::Explain& explain) {
  const auto serve = [explain](Bytes name, const std::shared_ptr<fleet::Reply>& reply) {
    explain(std::string(as_text(name)),
            [weak = std::weak_ptr(reply)](ExplainResponse response, const std::string& error) {
              const auto open = weak.lock();
              if (!open) return;
              response.host.reset();  // the client would take it for its own agent
              std::string body;
              append(body, response);
              for (std::size_t at = 0; at < body.size(); at += fleet::Call::message_bytes_max)
                open->send(body.substr(at, fleet::Call::message_bytes_max));
              open->finish(error);
            });
  };
  return {.kind = kind, .calls_max = 64, .available = std::move(available), .handler = serve};
}

fleet::Call::Options directory_call(fleet::Node& node, const std::string& name) {
  return {.kind = fleet::ChannelKind::explain_lookup,
          .servers = node.roster.directories(),
          .request = name};
}

}  // namespace

ExplainLookup::ExplainLookup(fleet::Node& node, Explain in_cell)
    : node_(node),
      in_cell_(std::move(in_cell)),
      directory_(node.channels, explain_server(
                                    fleet::ChannelKind::explain_lookup,
                                    [this] { return directories_.stores_all(); },
                                    std::bind_front(&ExplainLookup::explain, this))),
      bridge_(node.channels, explain_server(
                                 fleet::ChannelKind::explain_in_cell,
                                 [this] { return !node_.majority.yields(); }, in_cell_)) {}

void ExplainLookup::explain(const std::string& name, const Backend::ExplainDone& done) {
  if (node_.view.is_remote(name)) {
    // Only a directory knows the agents of a cell whose bridges do not explain.
    return ask_cell(name, [=, this](const ExplainResponse& response, const std::string& error) {
      if (error.empty() || node_.topology.options().directory) return done(response, error);
      ask(directory_call(node_, name), error, done);
    });
  }
  // A member that has left may have moved to another cell.
  const auto row = node_.topology.cell().mirror().find(name);
  if (directories_.stores_all() || (row && row->status != MemberStatus::left))
    return in_cell_(name, done);
  const auto choose = [this, name, done](const ExplainResponse& remote, const std::string& error) {
    if (error.empty()) return done(remote, error);
    in_cell_(name, [done, error](const ExplainResponse& local, const std::string& local_error) {
      done(local, local_error.empty() ? "" : error);
    });
  };
  ask(directory_call(node_, name), "the member is not in this cell, and no directory is available",
      choose);
}

void ExplainLookup::ask_cell(const std::string& name, const Backend::ExplainDone& done) {
  const MemberView row = *node_.view.members().find(name);
  const std::string cell(fleet::find_tag(row.tags, fleet::cell_tag).value_or(""));
  const std::string failure =
      fmt::format("the member's status is {}, and no bridge of its cell {} is available",
                  to_text(row.status), cell);
  node_.cells.fetch([=, this](const fleet::CellList::Result& cells) {
    if (!cells) return done({}, cells.error());
    const auto found = std::ranges::find(*cells, cell, &fleet::CellInfo::name);
    if (found == cells->end()) return done({}, failure);
    // Bridges that are library members do not explain.
    auto servers = found->bridges;
    std::ranges::copy(node_.view.starling_members(cell), std::back_inserter(servers));
    ask({.kind = fleet::ChannelKind::explain_in_cell,
         .servers = servers,
         .cell = cell,
         .request = name},
        failure, done);
  });
}

void ExplainLookup::ask(fleet::Call::Options options, const std::string& failure,
                        const Backend::ExplainDone& done) {
  const auto body = std::make_shared<std::string>();
  const auto call = calls_.emplace(calls_.end());
  options.accept_timeout = Directories::accept_timeout;
  options.on_response = [body](Bytes part) { *body += as_text(part); };
  options.on_end = [=, this](std::string_view reason) {
    const std::string error =
        (*call)->server() ? std::string(reason) : fmt::format("{} ({})", failure, reason);
    calls_.erase(call);
    if (!error.empty()) return done({}, error);
    const auto response = decode_as<ExplainResponse>(as_bytes(*body));
    response ? done(*response, "") : done({}, "invalid response from another cell");
  };
  call->emplace(node_.channels, std::move(options));
}

}  // namespace starling::agent
