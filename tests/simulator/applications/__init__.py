"""The applications of plan.APPLICATIONS."""
from .bursts import Bursts
from .caches import Caches
from .churn import Churn
from .counters import Counters, ManyCounters
from .documents import Documents
from .history import History
from .jobs import ImpatientJobs, Jobs
from .messages import Messages
from .monitoring import Monitoring
from .pages import Pages
from .serial import Objects, Transactions
from .totals import Expiry, Ledger, Merges, Transfers

KINDS = {"objects": Objects, "transactions": Transactions, "jobs": Jobs, "impatient_jobs": ImpatientJobs, "transfers": Transfers,
         "ledger": Ledger, "messages": Messages, "expiry": Expiry, "documents": Documents, "merges": Merges, "caches": Caches,
         "monitoring": Monitoring, "churn": Churn, "history": History, "counters": Counters,
         "many_counters": ManyCounters, "bursts": Bursts, "pages": Pages}
