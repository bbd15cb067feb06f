// ExplainLookup: explains a member of any cell.
//
// An agent that stores the member's row calls a bridge of that cell. Any other agent calls a
// directory, which does so. The request is the name, and the responses are the parts of the RPC
// body. Control thread only.
#pragma once

#include "agent/api/backend.h"
#include "agent/discovery/remote/directories.h"

namespace starling::agent {

class ExplainLookup {
 public:
  using Explain = std::function<void(const std::string& name, Backend::ExplainDone done)>;

  // `node` must outlive this object. `in_cell` explains a member from the agent's own engine.
  ExplainLookup(fleet::Node& node, Explain in_cell);

  // Calls `done` once, unless this object is destroyed first.
  void explain(const std::string& name, const Backend::ExplainDone& done);

 private:
  void ask_cell(const std::string& name, const Backend::ExplainDone& done);
  // `failure` describes a call that no server accepts.
  void ask(fleet::Call::Options options, const std::string& failure,
           const Backend::ExplainDone& done);

  fleet::Node& node_;
  const Directories directories_{node_};
  const Explain in_cell_;
  std::list<std::optional<fleet::Call>> calls_;  // one for each waiting client
  fleet::CallServer directory_, bridge_;
};

}  // namespace starling::agent
